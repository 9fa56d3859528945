# The Pods use the hosts' network, where the scenario sees their sockets.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      hostNetwork: true
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-01, w-02]}]}]
      # The sandbox has no network storage, so each of the two hosts keeps a part of the data, where a reset would erase it.
      volumes: [{name: data, hostPath: {path: /var/lib/kubelet/db, type: DirectoryOrCreate}}]
      containers:
        - name: db
          image: localhost/sandbox/busybox:1
          volumeMounts: [{name: data, mountPath: /data}]
          command:
            - sh
            - -c
            - |
              mkdir -p /www/cgi-bin && cat >/www/cgi-bin/write <<'END'
              #!/bin/sh
              echo "$QUERY_STRING" >>/data/writes && printf 'Content-Type: text/plain\r\n\r\nstored'
              END
              chmod +x /www/cgi-bin/write
              trap exit TERM
              httpd -f -p 8080 -h /www & wait
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      hostNetwork: true
      containers:
        - name: web
          image: localhost/sandbox/busybox:1
          command: [sh, -c, 'mkdir /www; trap exit TERM; httpd -f -p 8081 -h /www & wait']
          ports: [{containerPort: 8081}]
          readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 3, timeoutSeconds: 3}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: web}}
