apiVersion: example.com/v1
kind: Game
metadata:
  name: APP
spec:
  players: 2
  board: round
