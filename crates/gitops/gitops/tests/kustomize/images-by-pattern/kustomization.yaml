# The name of an image is a pattern; a suffix is added once by place and once by the name of the list.
resources: [objects.yaml]
images:
  - {name: registry.example/.*, newTag: "2"}
  - {name: suffixed, tagSuffix: -debug}
  - {name: digested, digest: "sha256:1"}
