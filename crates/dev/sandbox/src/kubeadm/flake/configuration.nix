# What the sandbox changes in modules/kubeadm/configuration.nix.
{ apiServerFlags }:
let
  # The default is below /usr, which is read-only.
  volumePluginDir = "/var/lib/kubelet/volume-plugins";

  leaderElection = {
    leader-elect-lease-duration = "30s";
    leader-elect-renew-deadline = "20s";
  };

  # Turns "--name=value" into an attribute.
  argument =
    flag:
    let
      parts = builtins.match "--([^=]+)=(.*)" flag;
    in
    if parts == null then
      throw "apiServerFlags: write ${flag} as --name=value"
    else
      {
        name = builtins.elemAt parts 0;
        value = builtins.elemAt parts 1;
      };

  containerPatch = container: {
    spec.containers = [ container ];
    spec.terminationGracePeriodSeconds = 3;
  };
  earlyStartupProbe = {
    initialDelaySeconds = 1;
    periodSeconds = 2;
    failureThreshold = 120;
  };
  probeEarly = name: {
    spec.containers = [
      {
        inherit name;
        startupProbe = earlyStartupProbe;
      }
    ];
  };
in
{
  nodeRegistration = {
    imagePullPolicy = "Never";
    ignorePreflightErrors = [
      "NumCPU"
      "Swap"
      "SystemVerification"
    ];
  };
  # All nodes share a few cores.
  timeouts.kubernetesAPICall = "3m";

  cluster = {
    imageRepository = "localhost/sandbox";
    dns.disabled = true;
    encryptionAlgorithm = "ECDSA-P256";
    etcd.local = {
      imageTag = "${import ./etcd-version.nix}-0";
      extraArgs = {
        heartbeat-interval = "250";
        election-timeout = "2500";
      };
    };
    apiServer = {
      extraArgs = builtins.listToAttrs (map argument apiServerFlags);
      extraEnvs.GOGC = "200";
    };
    controllerManager.extraArgs = leaderElection // {
      flex-volume-plugin-dir = volumePluginDir;
    };
    scheduler.extraArgs = leaderElection;
  };

  kubelet = {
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
  };

  proxy = {
    # Any other value changes a setting of the whole machine.
    conntrack.maxPerCore = 0;
    oomScoreAdj = 0;
  };

  # The sandbox has one etcd and no CoreDNS, and the health check Job needs the real `pause` binary.
  upgrade = {
    etcdUpgrade = false;
    ignorePreflightErrors = [
      "CoreDNSMigration"
      "CoreDNSUnsupportedPlugins"
      "CreateJob"
      "ImagePull"
      "SystemVerification"
    ];
  };

  patches = {
    # etcd 3.4 has neither /livez nor /readyz.
    "etcd.json" = containerPatch {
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
    "kube-apiserver.json" = containerPatch {
      name = "kube-apiserver";
      startupProbe = earlyStartupProbe;
    };
    # A restarted kubelet repeats these probes, and the health check waits for them.
    "kube-controller-manager.json" = probeEarly "kube-controller-manager";
    "kube-scheduler.json" = probeEarly "kube-scheduler";
  };
}
