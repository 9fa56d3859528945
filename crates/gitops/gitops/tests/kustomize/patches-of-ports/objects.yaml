apiVersion: apps/v1
kind: Deployment
metadata: {name: ports, finalizers: [example.com/a, example.com/b]}
spec:
  selector: {matchLabels: {app: ports}}
  template:
    metadata: {labels: {app: ports}}
    spec:
      topologySpreadConstraints:
        - {topologyKey: zone, maxSkew: 1}
        - {topologyKey: host, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}
      containers:
        - name: both
          image: one
          ports:
            - {containerPort: 53, protocol: TCP, name: dns-tcp}
            - {containerPort: 53, protocol: UDP, name: dns}
            - {containerPort: 80, name: web}
        - name: untouched
          image: two
          ports:
            - {containerPort: 80}
            - {containerPort: 80, protocol: UDP}
        - name: first-key
          image: three
          ports:
            - {containerPort: 80, name: a}
            - {containerPort: 81, name: b}
---
apiVersion: v1
kind: Service
metadata: {name: ports}
spec:
  ports:
    - {port: 80, name: http}
    - {port: 53, name: dns, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata: {name: deleted}
spec:
  ports:
    - {port: 80, protocol: TCP, name: http}
    - {port: 81, protocol: TCP, name: other}
