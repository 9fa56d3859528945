installCRDs: true
hostNetwork: false
tolerations: []
extraEnvs: []
serviceMonitor:
  create: false
