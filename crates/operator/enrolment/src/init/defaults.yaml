  # A commit that changes only these is not evaluated. Add the directories of your applications.
  ignoredPaths: [manifests, README.md, renovate.json, .github, .forgejo, .gitea]
  # Every deletion except that of `nico delete` is refused.
  deletionProtection: true
  # A host that a commit has cut off reboots once, if its rollback does not restore its network.
  rebootAfterLockout: true
  # A new Node takes no Pods until it has the labels and taints of its Machine.
  startupTaint: true
  # Machines with the same value of this label can fail together.
  failureDomainLabel: topology.kubernetes.io/zone
  # etcd is backed up on this schedule, before each Kubernetes upgrade, and before the cluster is deleted.
  # Until you add `s3`, the backups are lost with the disk of the NICO server.
  backup:
    interval: 6h
