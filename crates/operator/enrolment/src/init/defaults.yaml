  # A commit that changes only these is not evaluated. Add the directories of your applications.
  ignoredPaths: [manifests, README.md, renovate.json, .github, .forgejo, .gitea]
  # Every deletion except that of `nico delete` is refused.
  deletionProtection: true
  # Machines with the same value of this label can fail together.
  failureDomainLabel: topology.kubernetes.io/zone
