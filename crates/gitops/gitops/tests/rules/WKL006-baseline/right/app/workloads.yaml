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
              add: [CHOWN, NET_BIND_SERVICE]
