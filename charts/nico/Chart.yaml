apiVersion: v2
name: nico
description: The operator that makes Kubernetes clusters of NixOS machines, from Git
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
home: https://github.com/homystack/nico
keywords: [nixos, bare-metal, gitops]
