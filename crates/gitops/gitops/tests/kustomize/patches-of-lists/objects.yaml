apiVersion: apps/v1
kind: Deployment
metadata:
  name: many
  annotations: {a.b/c: "1", d~e: "1"}
spec:
  selector: {matchLabels: {app: many}}
  template:
    metadata: {labels: {app: many}}
    spec:
      hostAliases:
        - {ip: 10.0.0.1, hostnames: [a]}
        - {ip: 10.0.0.2, hostnames: [c]}
      tolerations:
        - {key: a, operator: Exists}
        - {key: b, operator: Exists}
      containers:
        - name: one
          image: one
          args: [a, b]
          env:
            - {name: A, value: a}
            - {name: B, value: b}
            - {name: C, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          ports:
            - {containerPort: 80, name: http}
          volumeMounts:
            - {mountPath: /a, name: tmp}
            - {mountPath: /b, name: config}
        - {name: two, image: two}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: c}}
---
apiVersion: v1
kind: Service
metadata: {name: many}
spec:
  selector: {tier: x}
  ports:
    - {port: 80, name: http}
