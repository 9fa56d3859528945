# A manifest in the format of the Python operators, which NICO accepts unchanged.
apiVersion: nio.homystack.com/v1alpha1
kind: NixosConfiguration
metadata:
  name: ultra-flake-config
spec:
  gitRepo: "https://git.example/machines"
  flake: "#custom-server"
  onRemoveFlake: "#minimal"
  configurationSubdir: "examples/nix"
  machineRef:
    name: machine-b0-41-6f-10-7e-42
  fullInstall: false
  additionalFiles:
    - path: "config/static-config.nix"
      valueType: Inline
      inline: |
        { config, pkgs, ... }:
        {
          networking.hostName = "custom-server";
        }
    - path: "vpn-key"
      valueType: SecretRef
      secretRef:
        name: vpn-key
