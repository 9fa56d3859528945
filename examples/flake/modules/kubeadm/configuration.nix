# The files in /etc/kubeadm, and the environment of node.sh. That script replaces the words between
# `@` on the machine, so no secret is in the Nix store.
{
  cluster,
  node,
  isControlPlane,
  version,
  # Merged over `defaults`. Arguments may be given as a set: `cluster.apiServer.extraArgs.v = "2"`.
  settings ? { },
}:
let
  inherit (builtins) isAttrs mapAttrs match;

  first = cluster.join or (builtins.head cluster.controlPlane);
  hostAndPort = host: port: "${if match ".*:.*" host != null then "[${host}]" else host}:${toString port}";
  endpoint =
    if cluster ? vip then
      hostAndPort cluster.vip (cluster.vipPort or 6443)
    else if map (member: member.name) cluster.controlPlane == [ first.name ] then
      hostAndPort first.ip 6443
    else
      throw "kubeadm needs spec.controlPlaneEndpoint for more than one control plane, or to replace the only one";

  # `node.ip` may be a host name or a link-local address. Then kubeadm follows the default route.
  hasAddress =
    match "[0-9.]+|[0-9A-Fa-f]*:[0-9A-Fa-f:]*" node.ip != null
    && match "169[.]254[.].*|[Ff][Ee][89AaBb].:.*" node.ip == null;

  defaults = {
    nodeRegistration = {
      inherit (node) name;
      criSocket = "unix:///run/containerd/containerd.sock";
      kubeletExtraArgs = only hasAddress { node-ip = node.ip; };
    };
    timeouts = { };
    # ClusterConfiguration. `dns` can change only together with the version.
    cluster = {
      clusterName = cluster.name;
      kubernetesVersion = "@VERSION@";
      controlPlaneEndpoint = endpoint;
      networking = {
        podSubnet = "10.244.0.0/16";
        serviceSubnet = "10.96.0.0/12";
      };
      apiServer = {
        certSANs = builtins.filter (name: match "[0-9a-z.:-]+" name != null) [
          node.ip
          node.hostname
        ];
        # Ends watches before the virtual IP moves. Otherwise their clients notice only after 30 s.
        extraArgs.shutdown-watch-termination-grace-period = "1s";
      };
    };
    # KubeletConfiguration.
    kubelet.authentication.x509.clientCAFile = "/etc/kubernetes/pki/ca.crt";
    # KubeProxyConfiguration, which cannot change once the cluster exists.
    proxy = { };
    # The fields of UpgradeConfiguration that `apply` and `node` share.
    upgrade = patchDirectory;
    # Patches for the static Pods, by file name: https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/control-plane-flags/#patches
    patches = { };
  };

  only = condition: set: if condition then set else { };
  merge =
    old: new:
    if isAttrs old && isAttrs new then old // mapAttrs (name: merge (old.${name} or null)) new else new;
  # kubeadm takes arguments and variables as lists of names and values.
  withLists = mapAttrs (
    key: set:
    if !isAttrs set then
      set
    else if match "extraArgs|extraEnvs|kubeletExtraArgs" key != null then
      builtins.attrValues (mapAttrs (name: value: { inherit name value; }) set)
    else
      withLists set
  );
  # NICO replaces this taint with those of the Machine.
  startup = only (cluster ? startupTaint) {
    kubelet.registerWithTaints = settings.kubelet.registerWithTaints or [ ] ++ [
      {
        key = cluster.startupTaint;
        effect = "NoSchedule";
      }
    ];
  };
  final = withLists (merge (merge defaults settings) startup);

  kubeadm = kind: fields: fields // { inherit kind; } // { apiVersion = "kubeadm.k8s.io/v1beta4"; };
  patchDirectory.patches.directory = "/etc/kubeadm/patches";
  common = patchDirectory // {
    inherit (final) nodeRegistration timeouts;
  };
  localAPIEndpoint = only hasAddress { advertiseAddress = node.ip; };

  # A worker needs it only to configure its kubelet, and is not updated when the control plane changes.
  clusterOnWorker =
    removeAttrs final.cluster [
      "apiServer"
      "controllerManager"
      "etcd"
      "scheduler"
    ]
    # kubeadm takes a CA without its key for an external one, and then demands all other certificates.
    // {
      certificatesDir = "/var/empty";
    };

  documents = {
    "init.json" = kubeadm "InitConfiguration" common // {
      inherit localAPIEndpoint;
      # Nothing uses this token: NICO creates one for each join.
      bootstrapTokens = [ { ttl = "1m"; } ];
    };
    "join.json" =
      kubeadm "JoinConfiguration" common
      // only isControlPlane {
        controlPlane = {
          inherit localAPIEndpoint;
          certificateKey = "@certificate-key@";
        };
      }
      // {
        discovery.bootstrapToken = {
          apiServerEndpoint = endpoint;
          token = "@token@";
          caCertHashes = [ "@ca-cert-hash@" ];
        };
      };
    "cluster.json" = kubeadm "ClusterConfiguration" (
      if isControlPlane then final.cluster else clusterOnWorker
    );
    "proxy.json" = only isControlPlane final.proxy // {
      apiVersion = "kubeproxy.config.k8s.io/v1alpha1";
      kind = "KubeProxyConfiguration";
    };
    # node.sh compares these parts with what it has applied.
    "dns.json" = only isControlPlane (final.cluster.dns or { });
    "etcd.json" = only isControlPlane (final.cluster.etcd or { });
    "upgrade.json" = kubeadm "UpgradeConfiguration" {
      apply = final.upgrade;
      node = final.upgrade;
    };
    # Unlike the cluster's kubelet-config, a patch belongs to one node and is rolled back with it.
    "patches/kubeletconfiguration+merge.json" = final.kubelet;
  }
  // only isControlPlane (below "patches" final.patches);

  below =
    directory: files:
    builtins.listToAttrs (
      map (name: {
        name = "${directory}/${name}";
        value = files.${name};
      }) (builtins.attrNames files)
    );
  etc = below "kubeadm" (
    mapAttrs (_: document: builtins.toJSON document + "\n") documents
    // {
      first-command = if first.name == node.name then "init" else "join";
    }
  );
in
{
  inherit etc;
  environment = {
    ROLE = if isControlPlane then "control-plane" else "worker";
    VERSION = version;
    NODE_NAME = final.nodeRegistration.name;
    # Makes the unit run again when a file has changed.
    INPUTS = builtins.hashString "sha256" (builtins.toJSON etc);
  };
}
