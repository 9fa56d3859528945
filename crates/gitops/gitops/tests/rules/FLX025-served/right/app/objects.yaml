apiVersion: example.com/v1
kind: Game
metadata:
  name: chess
  namespace: default
---
apiVersion: example.com/v1beta1
kind: Game
metadata:
  name: go
  namespace: default
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Alert
metadata:
  name: all
  namespace: default
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata:
  name: app
---
apiVersion: storage.k8s.io/v1beta1
kind: VolumeAttributesClass
metadata:
  name: fast
driverName: csi.example.com
---
apiVersion: coordination.k8s.io/v1beta1
kind: LeaseCandidate
metadata:
  name: app
  namespace: default
