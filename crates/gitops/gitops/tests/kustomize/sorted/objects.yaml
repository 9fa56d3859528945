apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: last}
---
apiVersion: v1
kind: Service
metadata: {name: b, namespace: z}
---
apiVersion: v1
kind: Service
metadata: {name: a, namespace: z}
---
apiVersion: v1
kind: Service
metadata: {name: c}
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: a}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: a}
---
apiVersion: v1
kind: Namespace
metadata: {name: z}
