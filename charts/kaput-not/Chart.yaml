apiVersion: v2
name: kaput-not
description: Syncs the Pod CIDRs of Nodes to Netmaker egress rules
type: application
version: 1.0.0
appVersion: 0.1.0
kubeVersion: ">=1.26.0-0"
home: https://github.com/homystack/nico
sources:
  - https://github.com/homystack/nico
keywords: [netmaker, wireguard, mesh, egress]
