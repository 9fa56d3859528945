# kubeadm, containerd and the kubelet on one node of the cluster that cluster.nix describes.
#
# kubeadm/node.sh initializes the cluster and upgrades it. All nodes except the init node wait until
# NICO passes short-lived credentials to kubeadm/join.sh.
{
  config,
  lib,
  pkgs,
  cluster,
  node,
  ...
}:
let
  # Its version is the version of the cluster.
  kubernetes = pkgs.kubernetes;

  # Merged over the defaults in kubeadm/configuration.nix.
  settings = {
    cluster.networking = { inherit podSubnet serviceSubnet; };
    # kubeadm mounts /etc/ssl/certs, whose links lead out of the mount. OIDC needs the public CAs.
    cluster.apiServer.extraVolumes = [
      {
        name = "public-cas";
        hostPath = "/etc/ssl/certs/ca-certificates.crt";
        mountPath = "/etc/ssl/ca-bundle.pem";
        pathType = "File";
        readOnly = true;
      }
    ];
    kubelet.failSwapOn = false;
  };
  podSubnet = if usesIPv6 then "fd00:42::/56" else "10.244.0.0/16";
  serviceSubnet = if usesIPv6 then "fd00:43::/112" else "10.96.0.0/12";

  inherit (import ./addresses.nix { inherit cluster node; }) usesIPv6;
  isControlPlane = node.role == "server";
  configuration = import ./kubeadm/configuration.nix {
    inherit
      cluster
      isControlPlane
      node
      settings
      ;
    inherit (kubernetes) version;
  };

  path = [
    kubernetes
    pkgs.conntrack-tools
    pkgs.cri-tools
    pkgs.ethtool
    pkgs.iproute2
    pkgs.iptables
    pkgs.kmod
    pkgs.socat
    pkgs.util-linux
  ];
  needed = [
    "containerd.service"
    "network-online.target"
  ];
  executable = source: {
    inherit source;
    mode = "0555";
  };
in
{
  # The Pod network. To install another CNI plugin, remove this line.
  imports = [ (import ./kubeadm/flannel.nix { inherit kubernetes podSubnet; }) ];

  # NICO runs kubeadm and kubectl to create join credentials, and etcd's tools to restore a backup.
  environment.systemPackages = [
    kubernetes
    pkgs.cri-tools
  ]
  ++ lib.optional isControlPlane pkgs.etcd;
  environment.etc = builtins.mapAttrs (_: text: { inherit text; }) configuration.etc // {
    "nico/kubernetes/init" = executable ./kubeadm/init.sh;
    "nico/kubernetes/needs-join" = executable ./kubeadm/needs-join.sh;
    "nico/kubernetes/join" = executable ./kubeadm/join.sh;
  };

  systemd.services.kubeadm = {
    description = "Initialize, upgrade and configure the Kubernetes node";
    wantedBy = [ "multi-user.target" ];
    wants = needed;
    after = needed ++ [ "kubelet.service" ];
    inherit path;
    inherit (configuration) environment;
    restartTriggers = [ config.systemd.units."kubelet.service".text ];
    serviceConfig = {
      Type = "oneshot";
      RemainAfterExit = true;
      ExecStart = "${pkgs.runtimeShell} ${./kubeadm/node.sh}";
    };
  };

  systemd.services.kubeadm-join = {
    description = "Join the Kubernetes cluster";
    wants = needed;
    after = needed;
    inherit path;
    inherit (configuration) environment;
    restartIfChanged = false;
    serviceConfig = {
      Type = "oneshot";
      ExecStart = "${pkgs.runtimeShell} ${./kubeadm/node.sh} join";
    };
  };

  systemd.services.kubelet = {
    description = "Kubernetes node agent";
    wantedBy = [ "multi-user.target" ];
    wants = needed;
    after = needed;
    inherit path;
    # A kubelet must not be newer than the API server, so node.sh restarts it after the upgrade.
    restartIfChanged = false;
    unitConfig.ConditionPathExists = "/var/lib/kubelet/config.yaml";
    unitConfig.StartLimitIntervalSec = 0;
    serviceConfig = {
      EnvironmentFile = "-/var/lib/kubelet/kubeadm-flags.env";
      ExecStart = toString [
        "${kubernetes}/bin/kubelet"
        "--config=/var/lib/kubelet/config.yaml"
        "--kubeconfig=/etc/kubernetes/kubelet.conf"
        "--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf"
        "$KUBELET_KUBEADM_ARGS"
      ];
      Restart = "always";
      RestartSec = 5;
    };
  };

  virtualisation.containerd = {
    enable = true;
    settings.plugins."io.containerd.grpc.v1.cri" = {
      # Where CNI plugins that run as Pods install themselves.
      cni.bin_dir = lib.mkDefault "/opt/cni/bin";
      # NixOS chooses `zfs` as soon as a machine has a pool, and that fails on any other file system.
      containerd.snapshotter = lib.mkDefault "overlayfs";
      containerd.runtimes.runc = {
        runtime_type = "io.containerd.runc.v2";
        options.SystemdCgroup = true;
      };
    };
  };

  boot.kernelModules = [
    "br_netfilter"
    "overlay"
  ];
  boot.kernel.sysctl = {
    "net.ipv4.conf.all.forwarding" = true;
    "net.ipv6.conf.all.forwarding" = lib.mkIf usesIPv6 true;
  };

  networking.firewall.allowedTCPPorts = [
    10250
  ]
  ++ lib.optionals isControlPlane [
    2379
    2380
    6443
  ];
}
