- id: nico-check
  name: nico gitops check
  description: Checks a GitOps repository. Requires `nico` in the PATH.
  entry: nico gitops check
  language: system
  # Findings depend on the whole repository, and deleting a file can cause one.
  pass_filenames: false
  always_run: true
