apiVersion: apps/v1
kind: Deployment
metadata:
  name: APP
spec:
  replicas: 2
  selector:
    matchLabels: {app: APP}
  template:
    metadata:
      labels: {app: APP}
    spec:
      containers:
        - name: main
          image: registry.example/APP:1.2.3
          args: ["--host", "APP.${DOMAIN}"]
          ports:
            - name: http
              containerPort: 8080
          readinessProbe:
            httpGet: {path: /ready, port: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: APP-data
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels: {app: APP-data}
  template:
    metadata:
      labels: {app: APP-data}
    spec:
      containers:
        - name: main
          image: registry.example/APP-data:1.2.3
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  resources:
    requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: APP
spec:
  minAvailable: 1
  selector:
    matchLabels: {app: APP}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: scripts
data:
  run.sh: |
    echo ${DOMAIN}
    echo done
