apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: APP
spec:
  podSelector:
    matchLabels: {app: APP}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 8080
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: inside
spec:
  ingressClassName: internal
  rules:
    - host: inside.${DOMAIN}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: outside
  annotations:
    external-dns.alpha.kubernetes.io/target: target.example
spec:
  ingressClassName: external
  rules:
    - host: outside.${DOMAIN}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: APP
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
spec:
  gatewayClassName: envoy
  listeners:
    - name: https
      protocol: HTTPS
      port: 443
      hostname: "*.APP.example"
      tls:
        certificateRefs:
          - name: APP-tls
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: APP
spec:
  parentRefs:
    - name: APP
      namespace: APP
      sectionName: https
  hostnames: [www.APP.example]
