about: Certificates in trouble (failure 22), one for its issuer.
now: '2026-03-01T12:00:00Z'
issues:
- critical issuer-not-ready ClusterIssuer le
- critical certificate-not-valid Certificate apps/new because ClusterIssuer le
- critical certificate-not-valid Certificate apps/expired
- critical certificate-not-valid Certificate apps/soon
- warning certificate-not-valid Certificate apps/late
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: le
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: ErrRegisterACMEAccount
    message: failed to register the account
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: own
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec: {}
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: new
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: a
  issuerRef:
    kind: ClusterIssuer
    name: le
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: DoesNotExist
    message: Issuing certificate as Secret does not exist
    lastTransitionTime: '2026-03-01T09:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: expired
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: b
  issuerRef:
    name: own
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  notAfter: '2026-03-01T07:00:00Z'
  renewalTime: '2026-01-30T12:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: soon
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: c
  issuerRef:
    name: own
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  notAfter: '2026-03-06T12:00:00Z'
  renewalTime: '2026-02-04T12:00:00Z'
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: late
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: d
  issuerRef:
    name: own
status:
  conditions:
  - type: Ready
    status: 'True'
    reason: ''
    message: ''
    lastTransitionTime: '2026-03-01T10:00:00Z'
  notAfter: '2026-03-21T12:00:00Z'
  renewalTime: '2026-02-19T12:00:00Z'
