apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: port
  namespace: default
spec:
  selector:
    matchLabels: {app: port}
  template:
    metadata:
      labels: {app: port}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
          ports:
            - containerPort: 80
              hostPort: 80
          readinessProbe:
            tcpSocket: {port: 80}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: rights
  namespace: default
spec:
  selector:
    matchLabels: {app: rights}
  template:
    metadata:
      labels: {app: rights}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
          securityContext:
            capabilities:
              add: [CHOWN, NET_ADMIN]
