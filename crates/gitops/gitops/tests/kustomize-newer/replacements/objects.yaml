apiVersion: v1
kind: ConfigMap
metadata: {name: one}
data:
  host: x
  small: '{"name": "<a>", "host": "x", "n": 1.5}'
  large: |
    {
      "number": 1,
      "list": [
        {"name": "a", "host": "x"}
      ]
    }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: two}
data: {host: x}
