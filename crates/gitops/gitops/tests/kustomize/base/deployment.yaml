apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {tier: front}
spec:
  replicas: 1
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      serviceAccountName: web
      initContainers:
        - name: migrate
          image: registry.example:5000/migrate:1.0
      containers:
        - name: web
          image: nginx:1.25
          args: [--listen, ":8080"]
          ports:
            - containerPort: 8080
              name: http
            - containerPort: 9090
              name: metrics
          env:
            - name: MODE
              value: plain
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: web-secret, key: password}}
          envFrom:
            - configMapRef: {name: web-config}
          volumeMounts:
            - {name: config, mountPath: /etc/web}
      volumes:
        - name: config
          configMap: {name: web-config}
