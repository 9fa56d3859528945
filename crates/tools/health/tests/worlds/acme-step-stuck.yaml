about: A proof of a domain that does not come (failure 22).
now: '2026-03-01T12:00:00Z'
issues:
- warning acme-step-stuck Challenge apps/web-1-123
- critical certificate-not-valid Certificate apps/web because Challenge apps/web-1-123
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: web
  namespace: apps
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
spec:
  secretName: a
  issuerRef:
    name: le
status:
  conditions:
  - type: Ready
    status: 'False'
    reason: DoesNotExist
    message: Issuing certificate
    lastTransitionTime: '2026-03-01T09:00:00Z'
---
apiVersion: acme.cert-manager.io/v1
kind: Challenge
metadata:
  name: web-1-123
  namespace: apps
  creationTimestamp: '2026-03-01T09:00:00Z'
  generation: 1
spec:
  dnsName: web.example.com
status:
  conditions: []
  state: pending
  reason: Waiting for DNS-01 challenge propagation
