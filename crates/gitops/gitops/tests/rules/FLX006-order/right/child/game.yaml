apiVersion: example.com/v1
kind: Game
metadata:
  name: chess
  namespace: default
