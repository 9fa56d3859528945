apiVersion: v1
kind: ConfigMap
metadata: {name: config-z}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: plain}
---
apiVersion: v1
kind: Pod
metadata: {name: chained}
spec:
  containers: [{name: a, image: a, envFrom: [{configMapRef: {name: config-z}}, {configMapRef: {name: plain}}]}]
---
apiVersion: v1
kind: ReplicationController
metadata: {name: old}
spec:
  template:
    spec:
      containers: [{name: a, image: a, envFrom: [{configMapRef: {name: plain}}]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: role}
rules: [{apiGroups: [""], resources: [configmaps], resourceNames: [plain, volume], verbs: [get]}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume}
