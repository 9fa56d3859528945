about: A NICO server with a full disk, which cannot renew its Lease, and whose syncs need attention.
now: '2026-03-01T12:00:00Z'
issues:
- critical git-sync GitSync default/main
- critical server-unhealthy Server storage
- warning git-sync GitSync lab/main
- warning server-unhealthy Server host
server:
  failure: the disk is full; free some space
  warnings: [nix is not in PATH; install it]
  syncs:
  - {namespace: default, name: main, severity: error, headline: the commit was rejected, details: ['a.yaml:3: invalid']}
  - {namespace: lab, name: main, severity: warning, headline: synced, details: [Machine/w-01 was removed from Git]}
  - {namespace: new, name: main, severity: waiting, headline: waiting for the first push, details: []}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: nico-operator, namespace: default}
spec: {holderIdentity: nico-server, renewTime: '2026-03-01T11:00:00.000000Z'}
