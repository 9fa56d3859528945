clusterName: home
endpoint: https://192.0.2.100:6443
nodes:
  - hostname: k8s-1
    ipAddress: k8s-1.example.com
    controlPlane: true
    talosImageURL: factory.talos.dev/installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930
  - hostname: k8s-2
    ipAddress: 192.0.2.300
    controlPlane: false
    installDiskSelector:
      serial: SERIAL2
    talosImageURL: factory.talos.dev/installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930
  - hostname: k8s-3
    ipAddress: 192.0.2.3
    controlPlane: false
    installDiskSelector:
      serial: SERIAL3
    talosImageURL: factory.talos.dev/metal-installer/0123
