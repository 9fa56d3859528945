apiVersion: builtin
kind: PrefixTransformer
metadata:
  name: app
prefix: a-
