# NICO's module forms a k3s cluster on a NixOS virtual machine, keeps a good kernel parameter, and rolls a fatal one back.
#
# The test has no network. Its systems are built beforehand as specialisations, and each commit copies one of them.
flake:
{ hostPkgs, ... }:
let
  keys = import (hostPkgs.path + "/nixos/tests/ssh-keys.nix") hostPkgs;
  parameters = {
    first = [ ];
    good = [ "nico.test=good" ];
    fatal = [ "module_blacklist=virtio_blk" ];
  };
in
{
  name = "nico";

  nodes.node =
    { config, ... }:
    {
      virtualisation = {
        useBootLoader = true;
        useEFIBoot = true;
        cores = 2;
        memorySize = 3072;
        emptyDiskImages = [ 8192 ];
        fileSystems."/var/lib/rancher" = {
          device = "/dev/vdb";
          fsType = "ext4";
          autoFormat = true;
        };
      };
      boot.loader.systemd-boot.enable = true;
      system.switch.enable = true;
      nix.enable = true;
      networking.firewall.enable = false;
      services.openssh.enable = true;
      users.users.root.openssh.authorizedKeys.keys = [ keys.snakeOilEd25519PublicKey ];

      specialisation = builtins.mapAttrs (_: kernelParams: {
        configuration = {
          boot = { inherit kernelParams; };
          services.k3s = {
            enable = true;
            clusterInit = true;
            tokenFile = "/var/lib/nio/files/join-token";
            nodeIP = config.networking.primaryIPAddress;
            images = [ config.services.k3s.package.airgap-images ];
            extraFlags = [
              "--flannel-iface=eth1"
              "--disable=traefik,metrics-server"
              "--kubelet-arg=eviction-hard=nodefs.available<1Mi"
            ];
          };
        };
      }) parameters;
    };

  nodes.server =
    { nodes, pkgs, ... }:
    let
      object = group: kind: name: spec: {
        apiVersion = "${group}.homystack.com/v1alpha1";
        metadata = { inherit name; };
        inherit kind spec;
      };
      systemOf = name: nodes.node.specialisation.${name}.configuration.system.build.toplevel;
      # A copy needs no build inputs. It has the same name, so the length of its own path stays the same in binaries.
      flakeFor = name: ''
        {
          outputs = _: {
            nixosConfigurations.node.config.system.build.toplevel = derivation rec {
              name = "${(systemOf name).name}";
              system = "x86_64-linux";
              original = builtins.appendContext "${systemOf name}" { "${systemOf name}".path = true; };
              PATH = original + "/sw/bin";
              builder = PATH + "/sh";
              args = [ "-ec" "cp -a $original $out; chmod -R u+w $out; find $out -type f | xargs sed -i s,$original,$out,g" ];
            };
          };
        }
      '';
    in
    {
      imports = [ flake.nixosModules.default ];
      virtualisation.memorySize = 2048;
      virtualisation.writableStore = true;
      nix.enable = true;
      nix.settings.substitute = false;
      services.nico-server = {
        enable = true;
        extraArgs = [ "--allow-file-urls=true" ];
      };
      environment.variables.KUBECONFIG = "/var/lib/nico/server/admin.kubeconfig";
      environment.systemPackages = [
        pkgs.git
        pkgs.kubectl
      ];
      environment.etc = {
        "commits/first".text = flakeFor "first";
        "commits/good".text = flakeFor "good";
        "commits/fatal".text = flakeFor "fatal";
        "manifests/machine.json".text = builtins.toJSON (
          object "nio" "Machine" "node" {
            ipAddress = nodes.node.networking.primaryIPAddress;
            sshKeySecretRef.name = "key";
          }
        );
        "manifests/cluster.json".text = builtins.toJSON (
          object "nico" "KubernetesCluster" "home" {
            gitRepo = "file:///srv/clusters";
            controlPlane.machines = [ "node" ];
            rollout.reboot = "IfNeeded";
          }
        );
      };
    };

  testScript = ''
    def commit(name):
        return server.succeed(
            f"cd /srv/clusters && cat /etc/commits/{name} >flake.nix && git add . && "
            f"git -c user.name=test -c user.email=test@example.com commit -qm {name} && git rev-parse HEAD"
        ).strip()

    def deploy(name):
        server.wait_until_succeeds(f"kubectl get kcluster home -o jsonpath={{.status.revision.commit}} | grep {commit(name)}")

    # The shell of the test driver does not survive a reboot that it has not asked for.
    ssh = "ssh -n -i /root/key -o StrictHostKeyChecking=accept-new node"

    node.start(allow_reboot=True)
    node.wait_for_unit("sshd.service")
    server.wait_until_succeeds("kubectl get machines")
    server.succeed(
        "install -m 600 ${keys.snakeOilEd25519PrivateKey} /root/key",
        "kubectl create secret generic key --from-file=ssh-privatekey=/root/key",
        "git init --initial-branch=main /srv/clusters",
        "kubectl apply -f /etc/manifests",
    )
    deploy("first")

    with subtest("a good kernel parameter is kept"):
        deploy("good")
        server.succeed(f"{ssh} grep nico.test=good /proc/cmdline | grep nico-trial")
        server.wait_until_succeeds(f"{ssh} test ! -e /nix/var/nico/trial")

    with subtest("a fatal one is rolled back"):
        commit("fatal")
        server.wait_until_succeeds("{ nico status home --output=json || true; } | grep 'did not boot'")
        server.succeed(f"{ssh} grep nico.test=good /proc/cmdline | grep -v nico-trial")
        server.wait_until_succeeds(f"{ssh} k3s kubectl wait node/node --for=condition=Ready")
  '';
}
