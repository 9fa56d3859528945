apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata:
  name: home
spec:
  # The flake, and the Secret with the deploy key of its repository.
  gitRepo: git@git.example:clusters.git
  ref: main
  credentialsRef: {name: home-git}
  ignoredPaths: [manifests, README.md]

  # The machines, by name or by label.
  controlPlane:
    machines: [cp-01, cp-02, cp-03]
  dataPlane:
    machineSelector:
      matchLabels: {role: worker}
    count: 2
  controlPlaneEndpoint: {host: 10.0.0.10, virtualIP: true}

  # Keep the join token out of the Nix store, and NICO's SSH key off the machines.

  rollout:
    reboot: IfNeeded
    harmlessChanges: {}
    schedule:
      timeZone: Europe/Berlin
      windows:
        - {days: [Saturday, Sunday], start: "22:00", end: "04:00"}

  deletionProtection: true
  remediation: {}
  notifications:
    - {name: phone, type: ntfy, secretRef: {name: phone}}
