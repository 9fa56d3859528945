apiVersion: v1
kind: ConfigMap
metadata:
  name: my_config
  namespace: default
  labels: {part: "b c"}
data:
  "a b": a
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: app
  namespace: default
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10GB
---
apiVersion: v1
kind: Service
metadata:
  name: app
  namespace: default
spec:
  selector: {app: app}
  ports:
    - port: 99999
---
apiVersion: apps/v1
kind: Deploymnt
metadata:
  name: one
  namespace: default
spec:
  replicas: 2
  selector:
    matchLabels: {app: one}
  template:
    metadata:
      labels: {app: one}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
          resources:
            limits:
              memory: 512Mi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: two
  namespace: default
spec:
  replicas: 2
  selector:
    matchLabels:
      app: two
  template:
    metadata:
      labels: {app: tow}
    spec:
      containers:
        - name: app
          image: registry.example/app:1.2.3
          resources:
            limits:
              memory: 512MB
