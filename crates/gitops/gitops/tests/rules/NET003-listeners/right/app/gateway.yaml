apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: public
  namespace: default
spec:
  gatewayClassName: envoy
  listeners:
    - name: apex
      protocol: HTTP
      port: 80
      hostname: "example.com"
    - name: wild
      protocol: HTTP
      port: 80
      hostname: "*.example.com"
    - name: media
      protocol: HTTP
      port: 80
      allowedRoutes:
        namespaces:
          from: Selector
          selector:
            matchLabels:
              kubernetes.io/metadata.name: media
    - name: all
      protocol: HTTP
      port: 80
      allowedRoutes:
        namespaces:
          from: All
