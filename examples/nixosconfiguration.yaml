# Keeps a flake output applied to a standalone machine. Deleting it applies `onRemoveFlake`.
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: web
spec:
  gitRepo: https://git.example/machines.git
  ref: main
  flake: "#web"
  onRemoveFlake: "#minimal"
  machineRef: {name: w-01}
  additionalFiles:
    - path: site.nix
      valueType: Inline
      inline: |
        { hostName = "web"; }
