resources: [game.yaml]
