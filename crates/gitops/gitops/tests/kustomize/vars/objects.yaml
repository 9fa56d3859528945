apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {a: $(NAME)}}
spec:
  template:
    spec:
      serviceAccountName: web
      containers:
        - name: web
          image: web:1
          workingDir: $(NAME)
          args: ["$(NAME):$(PORT)", $$(NAME), $(OTHER), a$$b$c, $(open]
          env: [{name: A, value: $(NAME)}]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: own}
spec: {ports: [{port: 80}, {port: $(PORT)}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: web}
subjects: [{kind: ServiceAccount, name: other}, {kind: ServiceAccount, name: default, namespace: own}]
---
apiVersion: example.com/v1
kind: Game
metadata: {name: game}
spec: {host: $(NAME), image: web:1, board: round}
