apiVersion: apps/v1
kind: StatefulSet
metadata: {name: directives, labels: {a: b, c: d}}
spec:
  selector: {matchLabels: {app: x}}
  template:
    metadata: {labels: {app: x}}
    spec:
      nodeSelector: {a: b, c: d}
      containers:
        - name: one
          image: one
          resources: {limits: {cpu: "1", memory: 1Gi}, requests: {cpu: "1"}}
          securityContext: {capabilities: {add: [A], drop: [B]}}
          env:
            - {name: A, value: a}
            - {name: B, value: b}
        - {name: two, image: two, args: [a]}
      volumes:
        - {name: v, emptyDir: {}}
        - {name: w, configMap: {name: w}}
      hostAliases:
        - {ip: 10.0.0.1, hostnames: [a]}
      tolerations:
        - {key: a}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {storageClassName: a}}
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: thing}
spec:
  containers:
    - {name: a, image: a}
  list: [1, 2]
  map: {a: b}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: newer, finalizers: [example.com/a]}
spec: {maxReplicas: 3}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: replaced, labels: {a: b}}
data: {a: b}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: removed}
