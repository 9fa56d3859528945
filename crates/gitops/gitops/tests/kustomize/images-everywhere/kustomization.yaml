resources: [objects.yaml]
images:
  - {name: registry.example:5000/team/app, newTag: "2.0"}
  - {name: nginx, newName: mirror.example/nginx, digest: "sha256:24a0c4b4a4c0eb97a1aabb8e29f18e917d05abfe1b7a7c07857230879ce7d3d3"}
  - {name: busybox, newName: mirror.example/busybox}
  - {name: absent, newTag: "1"}
