clusterName: home
endpoint: https://192.0.2.100:6443
nodes:
  - hostname: k8s-1
    ipAddress: k8s-1.example.com
    controlPlane: true
    installDiskSelector:
      serial: SERIAL1
    talosImageURL: factory.talos.dev/metal-installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930:v1.11.0
