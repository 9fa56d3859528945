apiVersion: v2
name: nico
description: An operator that manages Kubernetes clusters on NixOS machines from Git
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.29.0-0"
home: https://github.com/homystack/nico
keywords: [nixos, bare-metal, gitops]
