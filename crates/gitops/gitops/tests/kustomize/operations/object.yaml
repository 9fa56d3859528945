apiVersion: example.com/v1
kind: Thing
metadata: {name: thing}
spec: {old: 1, list: [a, b], nothing: null}
