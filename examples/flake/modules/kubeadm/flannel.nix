# Flannel as a service of the host, so that it needs no image and is upgraded with NixOS.
{ kubernetes, podSubnet }:
{
  lib,
  pkgs,
  cluster,
  node,
  ...
}:
let
  inherit (import ../addresses.nix { inherit cluster node; }) nodeIP usesIPv6;

  network =
    if usesIPv6 then
      {
        EnableIPv4 = false;
        EnableIPv6 = true;
        IPv6Network = podSubnet;
      }
    else
      { Network = podSubnet; };
  netConf = builtins.toJSON (network // { Backend.Type = "vxlan"; });

  # Flannel uses the kubelet's credentials, which can read only the kubelet's own Node.
  permissions = builtins.toJSON {
    apiVersion = "v1";
    kind = "List";
    items = [
      {
        apiVersion = "rbac.authorization.k8s.io/v1";
        kind = "ClusterRole";
        metadata.name = "nico:flannel";
        rules = [
          {
            apiGroups = [ "" ];
            resources = [ "nodes" ];
            verbs = [
              "list"
              "watch"
            ];
          }
        ];
      }
      {
        apiVersion = "rbac.authorization.k8s.io/v1";
        kind = "ClusterRoleBinding";
        metadata.name = "nico:flannel";
        roleRef = {
          apiGroup = "rbac.authorization.k8s.io";
          kind = "ClusterRole";
          name = "nico:flannel";
        };
        subjects = [
          {
            kind = "Group";
            name = "system:nodes";
          }
        ];
      }
    ];
  };

  plugins = pkgs.symlinkJoin {
    name = "cni-plugins-with-flannel";
    paths = [
      pkgs.cni-plugin-flannel
      pkgs.cni-plugins
    ];
  };
in
{
  virtualisation.containerd.settings.plugins."io.containerd.grpc.v1.cri".cni.bin_dir =
    "${plugins}/bin";

  environment.etc = {
    "kube-flannel/net-conf.json".text = netConf;
    "kube-flannel/permissions.json".text = permissions;
    "cni/net.d/10-flannel.conflist".text = builtins.toJSON {
      name = "cbr0";
      cniVersion = "0.3.1";
      plugins = [
        {
          type = "flannel";
          delegate.hairpinMode = true;
          delegate.isDefaultGateway = true;
        }
        {
          type = "portmap";
          capabilities.portMappings = true;
        }
      ];
    };
  };

  # This is not `services.flannel`, which would fail the activation of a node that has not joined.
  systemd.services.flannel = {
    description = "Flannel Pod network";
    wantedBy = [ "multi-user.target" ];
    path = [
      kubernetes
      pkgs.iptables
    ];
    environment = {
      NODE_NAME = node.name;
      KUBECACHEDIR = "/run/flannel/kubectl";
    };
    restartTriggers = [ netConf ];
    script = ''
      kubeconfig=/etc/kubernetes/kubelet.conf
      until [ -e $kubeconfig ] &&
        [ -n "$(kubectl --kubeconfig $kubeconfig get node "$NODE_NAME" --output 'jsonpath={.spec.podCIDR}')" ]; do
        sleep 2
      done
      ${lib.optionalString (node.role == "server") ''
        until kubectl --kubeconfig /etc/kubernetes/admin.conf apply --filename /etc/kube-flannel/permissions.json; do
          sleep 2
        done
      ''}
      exec ${pkgs.flannel}/bin/flannel --kube-subnet-mgr --kubeconfig-file $kubeconfig --ip-masq ${
        lib.optionalString (nodeIP != null) "--iface ${nodeIP}"
      }
    '';
    serviceConfig = {
      Restart = "always";
      RestartSec = 5;
    };
  };

  # VXLAN.
  networking.firewall.allowedUDPPorts = [ 8472 ];
}
