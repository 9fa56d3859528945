about: A Namespace and a definition that do not go (failure 26).
now: '2026-03-01T12:00:00Z'
issues:
- warning stuck-terminating CustomResourceDefinition things.example.com
- warning stuck-terminating Namespace old
---
apiVersion: v1
kind: Namespace
metadata:
  name: old
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  deletionTimestamp: '2026-03-01T11:30:00Z'
spec:
  finalizers:
  - kubernetes
status:
  phase: Terminating
  conditions:
  - type: NamespaceFinalizersRemaining
    status: 'True'
    reason: SomeFinalizersRemain
    message: 'Some content in the namespace has finalizers remaining: snapshot.storage.kubernetes.io/x in 2 resource
      instances'
    lastTransitionTime: '2026-03-01T10:00:00Z'
---
apiVersion: v1
kind: Namespace
metadata:
  name: young
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  deletionTimestamp: '2026-03-01T11:58:00Z'
spec:
  finalizers:
  - kubernetes
status:
  phase: Terminating
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: things.example.com
  creationTimestamp: '2026-01-20T12:00:00Z'
  generation: 1
  deletionTimestamp: '2026-03-01T11:00:00Z'
  finalizers:
  - customresourcecleanup.apiextensions.k8s.io
  - example.com/held
spec:
  group: example.com
  scope: Namespaced
  names:
    plural: things
    singular: thing
    kind: Thing
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
