apiVersion: example.org/v1
kind: Thing
metadata: {name: one}
spec: {a: b}
