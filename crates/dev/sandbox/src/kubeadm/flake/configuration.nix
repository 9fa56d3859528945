# The files in /etc/kubeadm. node.sh replaces @TOKEN@ and @CERTIFICATE_KEY@ on the host, so that no
# secret is in the Nix store.
{
  cluster,
  node,
  role,
  settings,
}:
let
  endpoint = "${cluster.vip}:${toString (cluster.vipPort or 6443)}";

  documents = list: builtins.concatStringsSep "\n---\n" (map builtins.toJSON list) + "\n";
  kubeadm =
    kind: fields:
    {
      apiVersion = "kubeadm.k8s.io/v1beta4";
      inherit kind;
    }
    // fields;
  pairs = set: builtins.attrValues (builtins.mapAttrs (name: value: { inherit name value; }) set);

  # The default is below /usr, which is read-only.
  volumePluginDir = "/var/lib/kubelet/volume-plugins";

  common = {
    nodeRegistration = {
      inherit (node) name;
      criSocket = "unix:///run/containerd/containerd.sock";
      imagePullPolicy = "Never";
      kubeletExtraArgs = pairs { node-ip = node.ip; };
      ignorePreflightErrors = [
        "NumCPU"
        "Swap"
        "SystemVerification"
      ];
    };
    # Workers are activated before the API exists, and all nodes share a few cores.
    timeouts = {
      discovery = "15m";
      kubernetesAPICall = "3m";
    };
  };
  patches.directory = "/etc/kubeadm/patches";
  controlPlane = {
    certificateKey = "@CERTIFICATE_KEY@";
    localAPIEndpoint.advertiseAddress = node.ip;
  };
  leaderElection = {
    leader-elect-lease-duration = "30s";
    leader-elect-renew-deadline = "20s";
  };

  init = documents [
    (kubeadm "InitConfiguration" (
      common
      // controlPlane
      // {
        inherit patches;
        # NICO never renews the token, so it must not expire.
        bootstrapTokens = [
          {
            token = "@TOKEN@";
            ttl = "0s";
          }
        ];
      }
    ))
    (kubeadm "ClusterConfiguration" {
      clusterName = cluster.name;
      kubernetesVersion = "v${settings.version}";
      controlPlaneEndpoint = endpoint;
      imageRepository = "localhost/sandbox";
      networking.serviceSubnet = "10.96.0.0/12";
      dns.disabled = true;
      encryptionAlgorithm = "ECDSA-P256";
      etcd.local = {
        imageTag = "${import ./etcd-version.nix}-0";
        extraArgs = pairs {
          heartbeat-interval = "250";
          election-timeout = "2500";
        };
      };
      apiServer.extraEnvs = pairs { GOGC = "200"; };
      controllerManager.extraArgs = pairs (
        leaderElection // { flex-volume-plugin-dir = volumePluginDir; }
      );
      scheduler.extraArgs = pairs leaderElection;
    })
    {
      apiVersion = "kubelet.config.k8s.io/v1beta1";
      kind = "KubeletConfiguration";
      inherit volumePluginDir;
      cgroupDriver = "cgroupfs";
      failCgroupV1 = false;
      failSwapOn = false;
      makeIPTablesUtilChains = false;
      resolvConf = "";
      # The Lease is renewed four times in this period, and each step of a rollout waits for a renewal.
      nodeLeaseDurationSeconds = 12;
      # Memory and disks are those of the whole machine, and a deleted image cannot be pulled again.
      evictionHard."memory.available" = "10Mi";
      imageGCHighThresholdPercent = 100;
    }
    {
      apiVersion = "kubeproxy.config.k8s.io/v1alpha1";
      kind = "KubeProxyConfiguration";
      clusterCIDR = "10.244.0.0/16";
      # Any other value changes a setting of the whole machine.
      conntrack.maxPerCore = 0;
      oomScoreAdj = 0;
    }
  ];

  join = documents [
    (kubeadm "JoinConfiguration" (
      common
      // {
        discovery.bootstrapToken = {
          token = "@TOKEN@";
          apiServerEndpoint = endpoint;
          # NICO does not give the flake a hash of the CA.
          unsafeSkipCAVerification = true;
        };
      }
      // (if role == "control-plane" then { inherit controlPlane patches; } else { })
    ))
  ];

  containerPatch =
    container:
    builtins.toJSON {
      spec.containers = [ container ];
      # Open watches would keep a stopping API server alive for the default 30 seconds.
      spec.terminationGracePeriodSeconds = 3;
    };
  earlyStartupProbe = {
    initialDelaySeconds = 1;
    periodSeconds = 2;
    failureThreshold = 120;
  };

  controlPlaneFiles = {
    "kubeadm/init.yaml" = init;
    # etcd 3.4 has neither /livez nor /readyz.
    "kubeadm/patches/etcd.json" = containerPatch {
      name = "etcd";
      startupProbe = earlyStartupProbe // {
        httpGet.path = "/metrics";
      };
      livenessProbe.httpGet.path = "/metrics";
      readinessProbe = {
        httpGet.path = "/health";
        periodSeconds = 3;
      };
    };
    "kubeadm/patches/kube-apiserver.json" = containerPatch {
      name = "kube-apiserver";
      startupProbe = earlyStartupProbe;
    };
    # A patch belongs to one node. With `extraArgs`, a bad flag would be stored for the whole cluster.
    "kubeadm/patches/kube-apiserver-flags+json.json" = builtins.toJSON (
      map (flag: {
        op = "add";
        path = "/spec/containers/0/command/-";
        value = flag;
      }) settings.apiServerFlags
    );
  };
in
{ "kubeadm/join.yaml" = join; } // (if role == "control-plane" then controlPlaneFiles else { })
