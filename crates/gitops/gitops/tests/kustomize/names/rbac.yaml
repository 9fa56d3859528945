apiVersion: v1
kind: ServiceAccount
metadata:
  name: web
  namespace: old
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: web
  namespace: old
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [web-secret]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: web
  namespace: old
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: web
subjects:
  - kind: ServiceAccount
    name: web
    namespace: old
  - kind: ServiceAccount
    name: default
    namespace: old
  - kind: ServiceAccount
    name: stranger
    namespace: old
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: web
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: view
subjects:
  - kind: ServiceAccount
    name: web
    namespace: old
---
apiVersion: v1
kind: Namespace
metadata:
  name: old
