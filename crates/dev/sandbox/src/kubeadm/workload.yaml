apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: localhost/sandbox/busybox:1
          command:
            - sh
            - -c
            - |
              mkdir /www && hostname >/www/index.html && touch /www/ready
              trap exit TERM
              httpd -f -vv -p 8080 -h /www 2>/log & wait
          readinessProbe: {httpGet: {path: /ready, port: 8080}, periodSeconds: 2, timeoutSeconds: 3}
          # Serves until no request has arrived for four seconds. On a busy machine, a fixed delay can end
          # before kube-proxy has removed the endpoint.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    quiet=0
                    while [ $quiet -lt 4 ]; do
                      before=$(grep -c 'url:/$' /log)
                      sleep 1
                      if [ "$(grep -c 'url:/$' /log)" = "$before" ]; then quiet=$((quiet + 1)); else quiet=0; fi
                    done
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  # The sandbox has no cluster DNS.
  clusterIP: 10.96.0.80
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: web}}
---
# A DaemonSet, so that no drain evicts the client.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      nodeSelector: {kubernetes.io/hostname: cp-01}
      tolerations: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]
      terminationGracePeriodSeconds: 1
      containers:
        - name: client
          image: localhost/sandbox/busybox:1
          # Without a request it has the lowest priority, and its own delay would count as a failure.
          resources: {requests: {cpu: 100m}}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
          command:
            - sh
            - -c
            - |
              request() { timeout 4 wget -q -O /dev/null http://10.96.0.80/; }
              until request; do sleep 0.2; done
              # Ready means that the first request succeeded and counting has begun.
              mkdir /www && httpd -p 8080 -h /www
              sent=0 failed=0
              while sleep 0.2; do
                sent=$((sent + 1))
                error=$(request 2>&1) || failed=$((failed + 1)) last="; the last at $(date +%T): $error"
                echo "$sent requests, $failed failed$last"
              done
