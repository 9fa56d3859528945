apiVersion: source.extensions.fluxcd.io/v1beta1
kind: ArtifactGenerator
metadata:
  name: parts
  namespace: flux-system
spec:
  sources:
    - alias: repository
      kind: GitRepository
      name: flux-system
  pathPattern: "@repository/apps/{app}/envs/{env}"
  artifacts:
    - name: "{app}-{env}"
      copy:
        - from: "@repository/apps/{app}/envs/{env}/**"
          to: "@artifact/{env}/"
