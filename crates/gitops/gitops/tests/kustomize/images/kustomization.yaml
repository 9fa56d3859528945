resources:
  - ../base
  - pod.yaml
images:
  - name: nginx
    newName: mirror.example/nginx
    newTag: "1.27"
  - name: registry.example:5000/migrate
    digest: sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
  - name: busybox
    newTag: v1
replicas:
  - name: web
    count: 4
