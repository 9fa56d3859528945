k8sServiceHost: ""
k8sServicePort: ""
kubeProxyReplacement: false
operator:
  replicas: 2
prometheus:
  enabled: false
  serviceMonitor:
    enabled: false
