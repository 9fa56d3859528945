apiVersion: v1
kind: Pod
metadata:
  name: one
spec:
  containers:
    - {name: a, image: busybox}
    - {name: b, image: busybox@sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855}
    - {name: c, image: other/busybox:1}
