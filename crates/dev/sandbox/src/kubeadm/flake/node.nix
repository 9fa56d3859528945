# The system of one node: containerd, the kubelet, the Pod network, keepalived, and the units that run kubeadm.
{
  cluster,
  node,
  role,
  settings,
}:
let
  # Named as in nixpkgs, because NICO reads the version of Kubernetes from the closure.
  kubernetes = derivation {
    name = "kubernetes-${settings.version}";
    system = import ./platform.nix;
    builder = "/bin/sh";
    args = [
      "-c"
      "/bin/mkdir -p $out/bin && for name in kubeadm kubectl kubelet; do /bin/ln -s /opt/kubernetes/${settings.version}/$name $out/bin; done && /bin/ln -s /opt/kubernetes/bin/etcdctl /opt/kubernetes/bin/etcdutl $out/bin"
    ];
  };

  plugins = derivation {
    name = "cni-plugins";
    system = import ./platform.nix;
    builder = "/bin/sh";
    args = [
      "-c"
      "/usr/bin/install -D ${./flannel-plugin.sh} $out/flannel && for name in bridge host-local loopback; do /bin/ln -s /opt/cni/bin/$name $out; done"
    ];
  };

  path = "/opt/kubernetes/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  unit = text: {
    inherit text;
    wantedBy = [ "multi-user.target" ];
  };

  # The images link to the binaries in this directory.
  binaries = builtins.toJSON {
    type = "bind";
    source = "/opt/kubernetes";
    destination = "/opt/kubernetes";
    options = [
      "rbind"
      "ro"
    ];
  };
  baseSpec = builtins.toFile "base-spec.sh" ''
    ctr oci spec |
      sed -e 's|"mounts": \[|&${binaries},|' -e '/RLIMIT_NOFILE/,/}/s/1024/4096/' >/run/base-spec.json
  '';

  # Of all releases, because an upgrade replaces kube-proxy on a worker before it reaches that worker.
  importImages = builtins.toFile "import-images.sh" ''
    [ ! -e /var/lib/containerd/imported ] || exit 0
    for archive in /opt/images/*.tar; do
      ctr --namespace k8s.io images import "$archive" || exit
    done
    touch /var/lib/containerd/imported
  '';

  containerd = ''
    version = 2

    [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "localhost/sandbox/pause:3.10"
    # Lowering the OOM score needs CAP_SYS_RESOURCE, and AppArmor profiles belong to the whole machine.
    restrict_oom_score_adj = true
    disable_apparmor = true
    cni.bin_dir = "${plugins}"

    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    base_runtime_spec = "/run/base-spec.json"
  '';

  kubelet = ''
    [Unit]
    Description=kubelet
    After=containerd.service
    ConditionPathExists=/var/lib/kubelet/config.yaml
    # kubeadm.service restarts it, after the control plane was upgraded.
    X-RestartIfChanged=false

    [Service]
    Environment=PATH=${path}
    EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
    ExecStart=/opt/nico/bin/with-cgroups ${kubernetes}/bin/kubelet \
      --config=/var/lib/kubelet/config.yaml \
      --kubeconfig=/etc/kubernetes/kubelet.conf \
      --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
      $KUBELET_KUBEADM_ARGS ${toString settings.kubeletFlags}
    Restart=always
    RestartSec=3
  '';

  isControlPlane = role == "control-plane";
  configuration = import ./modules/kubeadm/configuration.nix {
    inherit cluster isControlPlane node;
    inherit (settings) version;
    settings = import ./configuration.nix { inherit (settings) apiServerFlags; };
  };
  environment = builtins.mapAttrs (name: value: "${name}=${value}") configuration.environment;
  kubeadmService = ''
    Type=oneshot
    Environment=PATH=${kubernetes}/bin:${path} ${toString (builtins.attrValues environment)}
  '';

  virtualIP."virtual-ip.service" = unit ''
    [Unit]
    Description=Virtual IP of the Kubernetes API

    [Service]
    Environment=PATH=${path} VIRTUAL_IP=${cluster.vip} CHECK=${./modules/virtual-ip/check.sh}
    Environment=HAND_OVER=${./modules/virtual-ip/hand-over.sh}
    ExecStart=/bin/sh ${./modules/virtual-ip/keepalived.sh}
    ExecReload=/bin/sh ${./modules/virtual-ip/hand-over.sh}
    ExecStop=/bin/sh ${./modules/virtual-ip/hand-over.sh}
    Restart=always
    RestartSec=2
    RuntimeDirectory=virtual-ip
  '';
in
{
  inherit (node) name;

  packages = [ kubernetes ];

  units = (if isControlPlane && cluster.virtualIP or false then virtualIP else { }) // {
    "containerd.service" = unit ''
      [Unit]
      Description=containerd
      X-Restart-Triggers=${builtins.hashString "sha256" containerd}

      [Service]
      Type=notify
      Environment=PATH=${path}
      ExecStartPre=/bin/sh ${baseSpec}
      ExecStart=/opt/nico/bin/with-cgroups containerd
      ExecStartPost=/bin/sh ${importImages}
      TimeoutStartSec=5min
      KillMode=process
      Delegate=yes
      Restart=always
    '';

    "kubelet.service" = unit kubelet;

    "flannel.service" = unit ''
      [Unit]
      Description=Pod network

      [Service]
      Environment=PATH=${kubernetes}/bin:${path} NODE_NAME=${node.name} NODE_IP=${node.ip}
      ExecStart=/bin/sh ${./flannel.sh}
      Restart=always
    '';

    # The activation waits for this unit and fails with it.
    "kubeadm.service" = unit ''
      [Unit]
      Description=Initialize, upgrade and configure the Kubernetes node
      After=containerd.service kubelet.service
      X-Restart-Triggers=${builtins.hashString "sha256" kubelet}

      [Service]
      ${kubeadmService}
      RemainAfterExit=yes
      ExecStart=/bin/sh ${./modules/kubeadm/node.sh}
    '';

    "kubeadm-join.service".text = ''
      [Unit]
      Description=Join the Kubernetes cluster
      After=containerd.service
      X-RestartIfChanged=false

      [Service]
      ${kubeadmService}
      ExecStart=/bin/sh ${./modules/kubeadm/node.sh} join
    '';
  };

  activation = ''
    [ -e /var/run ] || ln -s ../run /var/run
    ip route replace 10.96.0.0/12 dev eth0
  '';

  etc = configuration.etc // {
    "nico/kubernetes/init" = builtins.readFile ./modules/kubeadm/init.sh;
    "nico/kubernetes/join" = builtins.readFile ./modules/kubeadm/join.sh;
    "nico/kubernetes/needs-join" = builtins.readFile ./modules/kubeadm/needs-join.sh;

    "cni/net.d/10-sandbox.conflist" = builtins.toJSON {
      cniVersion = "1.0.0";
      name = "sandbox";
      plugins = [ { type = "flannel"; } ];
    };

    "containerd/config.toml" = containerd;
  };
}
