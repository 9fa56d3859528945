apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  template:
    spec:
      containers:
        - name: web
          env:
            - name: MODE
              value: fancy
            - name: EXTRA
              value: "1"
            - name: PASSWORD
              $patch: delete
          args: [--other]
          ports:
            - containerPort: 9090
              name: prometheus
          resources:
            limits: {memory: 64Mi}
        - name: sidecar
          image: envoy:1
      volumes:
        - name: scratch
          emptyDir: {}
