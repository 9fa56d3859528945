apiVersion: v1
data:
  host: example.com
  large: |-
    {
      "list": [
        {
          "host": "example.com",
          "name": "a"
        }
      ],
      "number": 1
    }
  small: '{"host":"example.com","n":1.5,"name":"\u003ca\u003e"}'
kind: ConfigMap
metadata:
  name: one
---
apiVersion: v1
data:
  host: example.com
kind: ConfigMap
metadata:
  name: two
