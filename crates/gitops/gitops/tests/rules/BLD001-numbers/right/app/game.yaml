apiVersion: example.com/v1
kind: Game
metadata:
  name: chess
  namespace: default
spec:
  players: [2, ".inf"]
