//! One host and a flake whose activation does what a test wants.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::runtime::wait::await_condition;
use nico_api::{NixosConfiguration, log};
use nico_sandbox::host::{Host, Init};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::block_in_place;

use crate::{Lab, eventually};

/// Intervals are short, so that a test waits for nothing but what it tests.
const ENVIRONMENT: &[(&str, &str)] = &[
    // One that was killed is followed by the next at once.
    ("NICO_IDENTITY", "the-operator"),
    ("NIO_MACHINE_DISCOVERY_INTERVAL", "2s"),
    ("NIO_CONFIG_RECONCILE_INTERVAL", "2s"),
    ("NIO_RETRY_BASE_DELAY", "100ms"),
];

/// What makes a system of units and files, and what activates it: the same as in the sandbox.
const SYSTEM: &[(&str, &str)] = &[
    (
        "activate.sh",
        include_str!("../../crates/dev/sandbox/src/flake/activate.sh"),
    ),
    (
        "switch-to-configuration.sh",
        include_str!("../../crates/dev/sandbox/src/flake/switch-to-configuration.sh"),
    ),
    (
        "system.nix",
        include_str!("../../crates/dev/sandbox/src/flake/system.nix"),
    ),
];

/// As each system of a real host, these bring the network up.
const FLAKE: &str = r#"{
  outputs = { self }:
    let
      make = import ./system.nix { platform = "PLATFORM"; };
      system = name: content: behaviour: units: build:
        let
          base = make {
            inherit name units;
            hostName = "m";
            etc = { inherit content; "systemd/system.conf" = builtins.readFile ./system.conf; };
            activation = "ip link set eth0 up\n. ${behaviour}\n";
          };
          more = ''
            printf %s "$interface" >"$out/init-interface-version"
            printf %s "$inhibitors" >"$out/switch-inhibitors"
            printf %s "$check" >"$out/pre-switch-check"
          '';
        in {
          config.system.build.toplevel = derivation (base.drvAttrs // {
            kernel = ./kernel;
            initrd = ./kernel;
            interface = builtins.readFile ./interface;
            inhibitors = builtins.readFile ./inhibitors;
            check = builtins.readFile ./check.sh;
            args = [ "-euc" (build + "\n" + builtins.elemAt base.args 1 + more) ];
          });
        };
    in {
      nixosConfigurations.web = system "web" (builtins.readFile ./content)
        ./behaviour (import ./units.nix) (builtins.readFile ./build.sh);
      nixosConfigurations.minimal = system "minimal" "minimal" ./nothing (import ./minimal.nix) "";
    };
}
"#;

/// A sandbox with one host, whose Machine is `m`, and a Git repository of its own.
pub struct OneHost {
    /// The sandbox.
    pub lab: Lab,
    repository: TempDir,
}

impl OneHost {
    /// Makes the host, the operator with further settings, the Machine and the repository.
    ///
    /// # Errors
    /// When one of them does not work.
    pub async fn start(environment: &[(&str, &str)]) -> Result<Self> {
        let environment = [ENVIRONMENT, environment].concat();
        let lab = Lab::start(&[("m", 11)], &environment).await?;
        let one = Self {
            lab,
            repository: TempDir::new()?,
        };
        one.git(&["init", "--quiet", "--initial-branch=main", "."])?;
        let platform = format!("{}-linux", std::env::consts::ARCH);
        one.write("flake.nix", &FLAKE.replace("PLATFORM", &platform))?;
        for (path, content) in SYSTEM {
            one.write(path, content)?;
        }
        for (path, content) in [
            ("build.sh", ""),
            ("nothing", ""),
            ("behaviour", ""),
            ("kernel", "first"),
            ("content", "first"),
            ("units.nix", "{ }"),
            ("minimal.nix", "{ }"),
            ("system.conf", ""),
            ("interface", "systemd 2"),
            ("inhibitors", ""),
            ("check.sh", ""),
        ] {
            one.write(path, content)?;
        }
        one.lab.create_key().await?;
        one.machine(json!({})).await?;
        Ok(one)
    }

    /// Applies the Machine, with changes.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn machine(&self, change: Value) -> Result<()> {
        let address = self.lab.stack.sandbox().network().address(11);
        let mut spec = json!({
            "ipAddress": address, "sshKeySecretRef": {"name": "machine-key"},
        });
        merge(&mut spec, change);
        self.apply("Machine", "m", &spec).await
    }

    /// Applies the configuration `web` of the machine, with changes.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn configure(&self, change: Value) -> Result<()> {
        let mut spec = json!({
            "gitRepo": format!("file://{}", self.repository.path().display()),
            "flake": "#web", "onRemoveFlake": "#minimal", "machineRef": {"name": "m"},
            "activation": {"minHealthyTime": "0s"},
        });
        merge(&mut spec, change);
        self.apply("NixosConfiguration", "web", &spec).await
    }

    async fn apply(&self, kind: &str, name: &str, spec: &Value) -> Result<()> {
        let object = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": kind,
            "metadata": {"name": name}, "spec": spec,
        });
        self.lab.apply(&object.to_string()).await?;
        Ok(())
    }

    /// Writes a file of the repository: `content` names the system, `behaviour` is what its
    /// activation script does (`nothing`, what that of `minimal` does), `build.sh` what its build
    /// does, `kernel` is its kernel, `units.nix` its units (`minimal.nix`, those of `minimal`),
    /// `system.conf` is for systemd, `check.sh` is its pre-switch check,
    /// `interface` that of its init, and `inhibitors` are what a running system cannot change.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, path: &str, content: &str) -> Result<()> {
        Ok(std::fs::write(self.repository.path().join(path), content)?)
    }

    /// Gives the system these units, each with the lines of its section `Service`. All are wanted
    /// by `multi-user.target`.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn units(&self, units: &[(&str, &str)]) -> Result<()> {
        self.units_in("units.nix", units)
    }

    /// The same for another file of the repository.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn units_in(&self, file: &str, units: &[(&str, &str)]) -> Result<()> {
        self.write(file, &services(units))
    }

    /// Commits a system of this name that behaves so when it is activated, and gives the commit.
    ///
    /// # Errors
    /// What `git` says.
    pub fn push(&self, content: &str, behaviour: &str) -> Result<String> {
        self.write("content", content)?;
        self.write("behaviour", behaviour)?;
        self.git(&["add", "--all"])?;
        self.git(&["commit", "--quiet", "--message", content])?;
        self.git(&["rev-parse", "HEAD"])
    }

    fn git(&self, arguments: &[&str]) -> Result<String> {
        let output = Command::new("git")
            .args(["-c", "user.name=t", "-c", "user.email=t@example.com"])
            .args(arguments)
            .current_dir(self.repository.path())
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .output()?;
        ensure!(output.status.success(), "git {arguments:?}: {output:?}");
        Ok(String::from_utf8(output.stdout)?.trim().to_owned())
    }

    /// The repository.
    pub fn repository(&self) -> &Path {
        self.repository.path()
    }

    /// The host.
    ///
    /// # Errors
    /// Never: it was made.
    pub fn host(&self) -> Result<&Host> {
        self.lab.stack.sandbox().host("m").context("the host")
    }

    /// Powers the host off and on again.
    ///
    /// # Errors
    /// When it does not come up.
    pub fn power_cycle(&mut self) -> Result<()> {
        let host = self.lab.stack.sandbox_mut().host_mut("m");
        let host = host.context("the host")?;
        block_in_place(|| {
            host.power_off();
            // No real host returns within the same second, and timestamps in a status have no fractions.
            std::thread::sleep(Duration::from_millis(
                1000 - u64::from(Timestamp::now().subsec_millisecond().unsigned_abs()),
            ));
            host.power_on()
        })?;
        Ok(())
    }

    /// Puts the directory `/var/programs`, for programs of a test, first into the path of the
    /// host's SSH server.
    ///
    /// # Errors
    /// When the host does not come up with it.
    pub fn with_programs(&mut self) -> Result<()> {
        let config = self.host()?.disk().join("etc/ssh/sshd_config");
        let text = std::fs::read_to_string(&config)?;
        let text = text.replace("SetEnv PATH=", "SetEnv PATH=/var/programs:");
        std::fs::write(&config, text)?;
        self.on_host("mkdir /var/programs")?;
        self.power_cycle()
    }

    /// Starts the host anew, without a service manager.
    ///
    /// # Errors
    /// When it does not come up without it.
    pub fn without_systemd(&mut self) -> Result<()> {
        let host = self.lab.stack.sandbox_mut().host_mut("m");
        host.context("the host")?.set_init(Init::Sshd);
        self.power_cycle()
    }

    /// Marks the configuration `web` as that of a machine with this role in a cluster, which has approved
    /// its removal.
    ///
    /// # Errors
    /// What `kubectl` says.
    pub async fn join_cluster(&self, role: &str) -> Result<()> {
        let role = format!("{}={role}", nico_api::labels::ROLE);
        let cluster = format!("{}=home", nico_api::labels::CLUSTER);
        let command = ["label", "nixconf", "web", &cluster, &role];
        self.lab.kubectl(&command).await?;
        let uid = self
            .lab
            .configurations()
            .get("web")
            .await?
            .metadata
            .uid
            .unwrap_or_default();
        let approval = format!("{}={uid}", nico_api::labels::REMOVAL_APPROVED);
        self.lab
            .kubectl(&["annotate", "nixconf", "web", &approval])
            .await?;
        Ok(())
    }

    /// Brings a commit to the host without activating it, and gives the path of the system. It is
    /// activated when the configuration is applied anew without `hold`.
    ///
    /// # Errors
    /// When it does not come there.
    pub async fn staged(&self, commit: &str, change: Value) -> Result<String> {
        let mut held = json!({"hold": true});
        merge(&mut held, change);
        self.configure(held).await?;
        let is_staged = |web: &NixosConfiguration| {
            let staged = web
                .status
                .as_ref()
                .and_then(|status| status.staged.as_ref());
            staged.is_some_and(|staged| staged.commit == commit)
        };
        let web = self.web("the commit is staged", is_staged).await?;
        let staged = web.status.and_then(|status| status.staged);
        Ok(staged.context("a staged system")?.system_path)
    }

    /// Runs the program of a system on the host, as a person would, and gives its exit status. What
    /// it says is in `/var/said`.
    ///
    /// # Errors
    /// When the host cannot be asked.
    pub fn by_hand(&self, system: &str, action: &str) -> Result<i32> {
        let program = format!("{system}/bin/switch-to-configuration {action}");
        let status = self.on_host(&format!("{program} >/var/said 2>&1; echo $?"))?;
        Ok(status.parse()?)
    }

    /// Waits until the host shuts itself down, and powers it on, as a real one does that
    /// reboots.
    ///
    /// # Errors
    /// When it does not, or does not come up.
    pub async fn rebooted(&mut self) -> Result<()> {
        let stack = &mut self.lab.stack;
        eventually("the host reboots", async || {
            let host = stack.sandbox_mut().host_mut("m");
            Ok((!host.context("the host")?.is_on()).then_some(()))
        })
        .await?;
        self.power_cycle()
    }

    /// Puts a script into `/var/programs`.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn program(&self, name: &str, script: &str) -> Result<()> {
        let path = self.host()?.disk().join("var/programs").join(name);
        std::fs::write(&path, script)?;
        Ok(std::fs::set_permissions(
            &path,
            Permissions::from_mode(0o755),
        )?)
    }

    /// Runs a command on the host, which must succeed, and gives its standard output.
    ///
    /// # Errors
    /// What it says when it fails.
    pub fn on_host(&self, command: &str) -> Result<String> {
        let output = block_in_place(|| self.host()?.run(command).map_err(anyhow::Error::from))?;
        ensure!(
            output.status.success(),
            "{command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Waits until a command succeeds on the host.
    ///
    /// # Errors
    /// When it never does.
    pub async fn until(&self, command: &str) -> Result<()> {
        eventually(command, async || Ok(self.on_host(command).ok().map(|_| ()))).await
    }

    /// What the host was asked to switch to, each as action and name of the system.
    ///
    /// # Errors
    /// When the host cannot be asked.
    pub fn switches(&self) -> Result<Vec<String>> {
        let log = self.on_host(
            "[ ! -e /var/log/activations ] || while read -r event pid system action; do \
               case $event in begin | boot) echo \"$action $(cat $system/etc/content)\" ;; esac; \
             done </var/log/activations",
        )?;
        Ok(log.lines().map(str::to_owned).collect())
    }

    /// Waits until the host was asked for this, as action and name of the system.
    ///
    /// # Errors
    /// When it never is.
    pub async fn asked_for(&self, switch: &str) -> Result<()> {
        eventually(switch, async || {
            let switches = self.switches()?;
            Ok(switches.iter().any(|it| it == switch).then_some(()))
        })
        .await
    }

    /// The name of the system that runs.
    ///
    /// # Errors
    /// When none runs.
    pub fn running(&self) -> Result<String> {
        self.on_host("cat /run/current-system/etc/content")
    }

    /// Waits until `web` is as it should be, and gives it.
    ///
    /// # Errors
    /// When it does not become so; with what it is.
    pub async fn web(
        &self,
        what: &str,
        is_right: impl Fn(&NixosConfiguration) -> bool,
    ) -> Result<NixosConfiguration> {
        let configurations = self.lab.configurations();
        let is_seen = |web: Option<&NixosConfiguration>| web.is_some_and(&is_right);
        // A watch, for a failure may be tried again before a second look.
        let watch = async || Ok(await_condition(configurations.clone(), "web", is_seen).await?);
        match eventually(what, watch).await {
            Ok(web) => Ok(web),
            Err(error) => {
                let status = configurations.get_opt("web").await?.map(|web| web.status);
                Err(error.context(format!("the status of web is {:#}", json!(status))))
            }
        }
    }

    /// Waits until the commit is applied.
    ///
    /// # Errors
    /// When it is not.
    pub async fn applied(&self, commit: &str) -> Result<NixosConfiguration> {
        self.web("the commit is applied", |web| {
            let status = web.status.clone().unwrap_or_default();
            let is_ready = nico_api::condition::is_true(&status.conditions, "Ready");
            is_ready && status.applied_commit.as_deref() == Some(commit)
        })
        .await
    }

    /// Waits until `web` is not ready for this reason, and returns the message with its log.
    ///
    /// # Errors
    /// When it does not become so.
    pub async fn reason(&self, reason: &str) -> Result<String> {
        let web = self
            .web(reason, |web| {
                ready(web).is_some_and(|it| it.reason == reason)
            })
            .await?;
        let message = ready(&web).map_or_default(|it| it.message);
        self.with_log(message).await
    }

    /// Appends the stored log to a message of `web`, if one belongs to it.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub async fn with_log(&self, message: String) -> Result<String> {
        let web = self.lab.configurations().get("web").await?;
        let secrets = Api::<Secret>::default_namespaced(self.lab.client.clone());
        let secret = secrets.get_opt(&log::secret_name(&web)).await?;
        let stored = secret.as_ref().and_then(|it| log::read(it, &message));
        Ok(match stored {
            Some(stored) => format!("{message}:\n{stored}"),
            None => message,
        })
    }

    /// Waits until nothing of a guard is left on the host: no process, no file.
    ///
    /// # Errors
    /// When something stays.
    pub async fn no_guard_is_left(&self) -> Result<()> {
        let look = "for process in /proc/[0-9]*; do \
                      case $(tr '\\0' ' ' <$process/cmdline 2>/dev/null) in \
                        *nio/activation/guar[d]*) echo $process ;; \
                      esac; \
                    done; \
                    ls -d /run/nio /var/lib/nio /nix/var/nix/gcroots/nio-* 2>/dev/null; true";
        eventually("no guard is left", async || {
            let found = self.on_host(look)?;
            ensure!(found.is_empty(), "{found}");
            Ok(Some(()))
        })
        .await
    }
}

/// Units as Nix has them.
fn services(units: &[(&str, &str)]) -> String {
    let units = units.iter().map(|(name, service)| {
        format!(
            r#""{name}.service" = {{
                 wantedBy = [ "multi-user.target" ];
                 text = "[Unit]\nStartLimitIntervalSec=0\n[Service]\n" + ''{service}
               '';
               }};"#
        )
    });
    format!("{{ {} }}", units.collect::<String>())
}

fn ready(
    web: &NixosConfiguration,
) -> Option<k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition> {
    let conditions = &web.status.as_ref()?.conditions;
    nico_api::condition::find(conditions, "Ready").cloned()
}

fn merge(spec: &mut Value, change: Value) {
    if let Value::Object(change) = change {
        for (field, value) in change {
            spec[field] = value;
        }
    }
}
