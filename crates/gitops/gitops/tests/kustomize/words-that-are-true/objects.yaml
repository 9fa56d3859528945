apiVersion: example.com/v1
kind: Thing
metadata: {name: thing}
spec: {written: yes}
---
apiVersion: v1
kind: Service
metadata: {name: a}
spec: {selector: {b: c}, ports: [{port: 80}]}
