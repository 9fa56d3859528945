apiVersion: apps/v1
kind: DaemonSet
metadata: {name: probe}
spec:
  selector: {matchLabels: {app: probe}}
  template:
    metadata: {labels: {app: probe}}
    spec:
      tolerations: [{operator: Exists}]
      terminationGracePeriodSeconds: 1
      containers:
        - name: probe
          image: localhost/sandbox/busybox:1
          command: [sh, -c, "mkdir /www; hostname >/www/index.html; trap exit TERM; httpd -f -p 8080 -h /www & wait"]
