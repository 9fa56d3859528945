apiVersion: apps/v1
kind: Deployment
metadata: {name: policy, namespace: policy}
spec:
  selector: {matchLabels: {app: policy}}
  template:
    metadata: {labels: {app: policy}}
    spec:
      terminationGracePeriodSeconds: 1
      # The sandbox has no image with Python, so the Pod runs that of its host.
      volumes: [{name: policy, secret: {secretName: policy}}, {name: usr, hostPath: {path: /usr}}]
      containers:
        - name: policy
          image: localhost/sandbox/busybox:1
          command: [/usr/bin/python3, /policy/policy.py]
          readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 3, timeoutSeconds: 3}
          volumeMounts:
            - {name: policy, mountPath: /policy}
            - {name: usr, mountPath: /usr}
            - {name: usr, mountPath: /lib, subPath: lib}
            - {name: usr, mountPath: /lib64, subPath: lib64}
---
apiVersion: v1
kind: Service
metadata: {name: policy, namespace: policy}
spec: {selector: {app: policy}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: policy}
webhooks:
  - name: policy.example.org
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig: {service: {namespace: policy, name: policy}, caBundle: CA_BUNDLE}
    namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system, policy]}]}
    rules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
---
# The other Pods use the hosts' network, where the scenario sees their sockets.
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
      volumes: [{name: etc, hostPath: {path: /etc}}]
      containers:
        - name: web
          image: localhost/sandbox/busybox:1
          volumeMounts: [{name: etc, mountPath: /host}]
          command: [sh, -c, '[ ! -L /host/breaks-web ] || exit 1; mkdir /www; trap exit TERM; httpd -f -p 8081 -h /www & wait']
          ports: [{containerPort: 8081}]
          readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 3, timeoutSeconds: 3}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  minAvailable: 1
  selector: {matchLabels: {app: web}}
