clusterName: home
endpoint: https://192.0.2.100:6443
talosVersion: "${talosVersion}"
kubernetesVersion: "${kubernetesVersion}"
patches:
  - "@./patches/time.yaml"
nodes:
  - hostname: K8s_1
    ipAddress: 192.0.2.1
    controlPlane: true
    installDiskSelector:
      serial: "SERIAL1"
    talosImageURL: factory.talos.dev/installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930
    networkInterfaces:
      - deviceSelector:
          hardwareAddr: "02:00:00:00:00:01"
        vip:
          ip: 192.0.2.100
  - hostname: k8s-2
    ipAddress: 192.0.2.2
    controlPlane: true
    installDiskSelector:
      serial: "SERIAL2"
    talosImageURL: factory.talos.dev/installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930
    networkInterfaces:
      - deviceSelector:
          hardwareAddr: "02:00:00:00:00:02"
        vip:
          ip: 192.0.2.100
  - hostname: k8s-3
    ipAddress: 192.0.2.2
    controlPlane: true
    installDiskSelector:
      serial: 123456
    talosImageURL: factory.talos.dev/installer/064d2c892ac9a3a7da7fa550dbdd1516908bd9dfe355ad345ff4e9d8f8b34930
    networkInterfaces:
      - deviceSelector:
          hardwareAddr: "02:00:00:00:03"
        vip:
          ip: 192.0.2.100
