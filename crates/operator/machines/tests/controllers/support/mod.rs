//! Test fixtures: a management cluster, an operator task that can be killed, and a Git repository
//! with a flake that does not need nixpkgs.

pub(crate) mod lab;

use std::fmt::Debug;
use std::future::ready;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use futures::StreamExt;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Client, Resource, ResourceExt};
use nico_api::machine::conditions::REACHABLE;
use nico_api::nixos_configuration::conditions::READY;
use nico_api::{Machine, NixosConfiguration, condition, log};
use nico_machines::{Metrics, Settings};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::Fence;
use nico_runtime::namespaces::Namespaces;
use nico_testbed::ControlPlane;
use prometheus_client::registry::Registry;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Returns whether `git` is missing, and if so reports the test as skipped.
pub(crate) fn git_is_missing() -> bool {
    let missing = Command::new("git").arg("--version").output().is_err();
    if missing {
        nico_requirements::skip("this test needs git in PATH");
    }
    missing
}

/// Timeout for every wait, long enough for a machine that is busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The management cluster and the operator's directory.
pub(crate) struct Cluster {
    pub client: Client,
    pub repository: Repository,
    directory: TempDir,
    control_plane: ControlPlane,
}

/// The running controllers. Dropping this value aborts them, like SIGKILL.
pub(crate) struct Operator {
    /// The operator's metrics.
    pub registry: Registry,
    task: JoinHandle<()>,
    shutdown: CancellationToken,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        let control_plane = ControlPlane::start().await.unwrap();
        let client = control_plane.client().await.unwrap();
        let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
        for (_, crd) in nico_api::crds::all() {
            crds.create(&PostParams::default(), &crd).await.unwrap();
            let name = crd.name_any();
            eventually(&crds, &name, |crd| {
                let status = crd.status.as_ref();
                let conditions = status.and_then(|status| status.conditions.as_ref());
                conditions.is_some_and(|conditions| {
                    conditions
                        .iter()
                        .any(|it| it.type_ == "Established" && it.status == "True")
                })
            })
            .await;
        }
        let directory = TempDir::new().unwrap();
        let home = directory.path().join("home/.config/nix");
        std::fs::create_dir_all(&home).unwrap();
        let store = directory.path().join("store");
        std::fs::write(
            home.join("nix.conf"),
            format!(
                // Use a private Nix store, so that the system's store is untouched. Nix can build in such
                // a store only with its build sandbox enabled, so `sandbox-paths` must provide a shell.
                "store = local?root={}\nsandbox-paths = /bin /usr /lib /lib64\n\
                 build-users-group =\nsubstitute = false\n",
                store.display()
            ),
        )
        .unwrap();
        Self {
            client,
            repository: Repository::create(),
            directory,
            control_plane,
        }
    }

    /// Starts a cluster and an operator with an unreachable Machine `m`. Returns `None` and reports
    /// the test as skipped if `git` is missing.
    pub(crate) async fn with_unreachable_machine() -> Option<(Self, Operator)> {
        if git_is_missing() {
            return None;
        }
        let cluster = Self::start().await;
        let operator = cluster.operator();
        cluster.machine("m", "192.0.2.1").await;
        Some((cluster, operator))
    }

    /// Starts the controllers with no in-memory state, like a new process.
    pub(crate) fn operator(&self) -> Operator {
        self.operator_with(|_| {})
    }

    /// Like [`Self::operator`], but applies `change` to the settings.
    pub(crate) fn operator_with(&self, change: impl FnOnce(&mut Settings)) -> Operator {
        let mut settings = Settings::default();
        settings.configurations.base_path = self.directory.path().to_owned();
        settings.configurations.allow_file_urls = true;
        settings.configurations.reconcile_interval = Duration::from_secs(2);
        settings.configurations.substitute_on_destination = false;
        settings.configurations.backoff.base = Duration::from_millis(200);
        settings.machines.discovery_interval = Duration::from_secs(2);
        change(&mut settings);
        let shutdown = CancellationToken::new();
        let context = Context {
            fence: Fence::open(),
            namespaces: Namespaces::ALL,
            client: self.client.clone(),
            events: Events::new(self.client.clone(), "test"),
            shutdown: shutdown.clone(),
            namespace: "default".to_owned(),
        };
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        let task = tokio::spawn(async move {
            nico_machines::run(context, settings, metrics, Default::default())
                .await
                .unwrap();
        });
        Operator {
            registry,
            task,
            shutdown,
        }
    }

    pub(crate) fn configurations(&self) -> Api<NixosConfiguration> {
        Api::namespaced(self.client.clone(), "default")
    }

    pub(crate) fn machines(&self) -> Api<Machine> {
        Api::namespaced(self.client.clone(), "default")
    }

    /// Returns the number of attempt workspaces on disk.
    pub(crate) fn attempts(&self) -> usize {
        let attempts = self.directory.path().join("attempts");
        std::fs::read_dir(attempts).map_or(0, Iterator::count)
    }

    /// Returns a script that runs `program` with the private Nix store at `/nix`, where `--eval-store auto` looks for it.
    pub(crate) fn with_store_at_nix(&self, program: &Path) -> PathBuf {
        let (base, own_nix) = (
            self.base_path(),
            include_str!("../../../../../dev/sandbox/src/stack/own-nix.sh"),
        );
        std::fs::create_dir(base.join("root")).unwrap();
        std::fs::write(base.join("own-nix.sh"), own_nix).unwrap();
        let script = format!(
            "#!/bin/sh\nexec unshare --mount sh {0}/own-nix.sh {0}/root {0}/store/nix {1} \"$@\"\n",
            base.display(),
            program.display()
        );
        std::fs::write(base.join("wrapper"), script).unwrap();
        std::fs::set_permissions(base.join("wrapper"), std::fs::Permissions::from_mode(0o755))
            .unwrap();
        base.join("wrapper")
    }

    /// Returns the operator's state directory.
    pub(crate) fn base_path(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) async fn apply(&self, manifest: Value) {
        let manifest: kube::core::DynamicObject = serde_json::from_value(manifest).unwrap();
        let types = manifest.types.clone().unwrap();
        let gvk = kube::core::GroupVersionKind::try_from(types).unwrap();
        let resource = kube::core::ApiResource::from_gvk(&gvk);
        let api: Api<kube::core::DynamicObject> =
            Api::namespaced_with(self.client.clone(), "default", &resource);
        let parameters = PatchParams::apply("test").force();
        let name = manifest.name_any();
        api.patch(&name, &parameters, &Patch::Apply(&manifest))
            .await
            .unwrap();
    }

    /// Returns the message of a condition, followed by the stored log that belongs to it.
    pub(crate) async fn message_with_log(
        &self,
        configuration: &NixosConfiguration,
        kind: &str,
    ) -> String {
        let message = message(configuration, kind);
        let secrets = Api::<Secret>::default_namespaced(self.client.clone());
        let secret = secrets
            .get_opt(&log::secret_name(configuration))
            .await
            .unwrap();
        let stored = secret.as_ref().and_then(|it| log::read(it, &message));
        format!("{message}\n{}", stored.unwrap_or_default())
    }

    pub(crate) async fn secret(&self, name: &str, key: &str, value: &str) {
        self.apply(json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name},
            "stringData": {key: value},
        }))
        .await;
    }

    /// Creates a Machine at `address` that uses the key in the Secret `machine-key`.
    pub(crate) async fn machine(&self, name: &str, address: &str) {
        self.apply(json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": name},
            "spec": {"ipAddress": address, "sshKeySecretRef": {"name": "machine-key"}},
        }))
        .await;
    }

    /// Creates a Machine at an address and port, using the key in the Secret `machine-key`.
    pub(crate) async fn machine_at(&self, name: &str, address: std::net::SocketAddr) {
        self.apply(json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": name},
            "spec": {
                "ipAddress": address.ip().to_string(), "sshPort": address.port(),
                "sshKeySecretRef": {"name": "machine-key"},
            },
        }))
        .await;
    }

    /// Applies a NixosConfiguration that deploys the flake output `web` to `machine`. `change` overrides
    /// spec fields.
    pub(crate) async fn configuration(&self, name: &str, machine: &str, change: Value) {
        let mut spec = json!({
            "gitRepo": self.repository.url(),
            "flake": "#web",
            "configurationSubdir": "hosts",
            "onRemoveFlake": "#minimal",
            "machineRef": {"name": machine},
        });
        for (field, value) in change.as_object().unwrap() {
            spec[field] = value.clone();
        }
        self.apply(json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "NixosConfiguration",
            "metadata": {"name": name},
            "spec": spec,
        }))
        .await;
    }

    pub(crate) async fn annotate(&self, name: &str, annotation: &str, value: &str) {
        let patch = json!({"metadata": {"annotations": {annotation: value}}});
        self.configurations()
            .patch(name, &PatchParams::default(), &Patch::Merge(patch))
            .await
            .unwrap();
    }

    /// Waits for a Warning with this reason whose note contains `words`.
    pub(crate) async fn wait_for_warning(&self, reason: &str, words: &str) {
        let events: Api<Event> = Api::all(self.client.clone());
        let is_wanted = |event: &Event| {
            event.type_.as_deref() == Some("Warning")
                && event.reason.as_deref() == Some(reason)
                && event.note.as_ref().is_some_and(|note| note.contains(words))
        };
        let watch = watcher(events, watcher::Config::default()).applied_objects();
        let mut found = std::pin::pin!(watch.filter(|it| ready(it.as_ref().is_ok_and(is_wanted))));
        let found = tokio::time::timeout(TIMEOUT, found.next()).await;
        assert!(
            matches!(found, Ok(Some(_))),
            "no Event {reason} with {words:?}"
        );
    }

    pub(crate) async fn delete(&self, name: &str) {
        self.configurations()
            .delete(name, &DeleteParams::default())
            .await
            .unwrap();
    }

    /// Waits until a Machine's `Reachable` condition has this reason, and returns the condition.
    pub(crate) async fn wait_for_reachable(&self, name: &str, reason: &str) -> Condition {
        let of = |machine: &Machine| {
            let status = machine.status.as_ref()?;
            condition::find(&status.conditions, REACHABLE).cloned()
        };
        let has_reason = |machine: &Machine| of(machine).is_some_and(|it| it.reason == reason);
        of(&eventually(&self.machines(), name, has_reason).await).unwrap()
    }

    /// Waits until a configuration's `Ready` condition has this reason at the current generation.
    pub(crate) async fn wait_for_reason(&self, name: &str, reason: &str) -> NixosConfiguration {
        eventually(&self.configurations(), name, |configuration| {
            let status = configuration.status.as_ref();
            let ready = status.and_then(|status| condition::find(&status.conditions, READY));
            ready.is_some_and(|ready| {
                ready.reason == reason
                    && ready.observed_generation == configuration.metadata.generation
            })
        })
        .await
    }

    /// Waits until a configuration has this commit applied.
    pub(crate) async fn wait_for_commit(&self, name: &str, commit: &str) -> NixosConfiguration {
        eventually(&self.configurations(), name, |configuration| {
            let status = configuration.status.as_ref();
            status.is_some_and(|status| {
                status.applied_commit.as_deref() == Some(commit)
                    && condition::is_true(&status.conditions, READY)
            })
        })
        .await
    }

    pub(crate) async fn stop(self) {
        self.control_plane.shutdown().await;
    }
}

impl Operator {
    /// Aborts the operator immediately.
    pub(crate) async fn kill(mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
    }

    /// Requests a graceful shutdown and waits for it.
    pub(crate) async fn shut_down(mut self) {
        self.shutdown.cancel();
        (&mut self.task).await.unwrap();
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Returns the message of the condition of type `kind`.
pub(crate) fn message(configuration: &NixosConfiguration, kind: &str) -> String {
    let status = configuration.status.as_ref().unwrap();
    condition::find(&status.conditions, kind)
        .unwrap()
        .message
        .clone()
}

/// Waits until an object satisfies a predicate. On timeout, panics with its last state.
pub(crate) async fn eventually<K>(api: &Api<K>, name: &str, predicate: impl Fn(&K) -> bool) -> K
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let what = format!("{name} reaches the expected state");
    nico_testbed::eventually(TIMEOUT, &what, async || {
        match api.get_opt(name).await.unwrap() {
            Some(object) if predicate(&object) => Ok(object),
            other => Err(other),
        }
    })
    .await
}

/// Waits until an object is gone.
pub(crate) async fn wait_until_deleted<K>(api: &Api<K>, name: &str)
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    let what = format!("{name} is gone");
    nico_testbed::eventually(TIMEOUT, &what, async || {
        match api.get_opt(name).await.unwrap() {
            None => Ok(()),
            Some(object) => Err(object),
        }
    })
    .await;
}

/// A Git repository with a flake of two systems. `web` needs the additional file `token`.
pub(crate) struct Repository(TempDir);

/// A fake `switch-to-configuration`. It logs each call, waits while `/var/hold` exists, and then
/// updates `/run/current-system` like the real one.
const SWITCH: &str = r#"#!/bin/sh
system=$(readlink -f "$0")
system=${system%/bin/switch-to-configuration}
echo "$1 $system" >>/var/log/switches
while [ -e /var/hold ]; do sleep 0.05; done
[ "$1" = boot ] || ln -sfn "$system" /run/current-system
"#;

/// The test flake. `../switch` is outside the flake's directory, and `token` is an additional file.
const FLAKE: &str = r#"{
  outputs = { self }:
    let
      system = name: content: {
        config.system.build.toplevel = derivation {
          name = "nixos-system-${name}";
          system = "x86_64-linux";
          builder = "/bin/sh";
          args = [ "-c" ''
            /bin/mkdir -p $out/bin
            /bin/cat ${../switch} > $out/bin/switch-to-configuration
            /bin/chmod +x $out/bin/switch-to-configuration
            echo "$content" > $out/content
          '' ];
          inherit content;
        };
        config.system.build.diskoScript = derivation {
          name = "disko";
          system = "x86_64-linux";
          builder = "/bin/sh";
          args = [ "-c" ''
            printf '#!/bin/sh\nrm -f /nix/var/nix/profiles/system*\n' > $out
            /bin/chmod +x $out
          '' ];
        };
      };
    in {
      nixosConfigurations.web = system "web" (builtins.readFile ./content + builtins.readFile ./token);
      nixosConfigurations.minimal = system "minimal" "minimal";
    };
}
"#;

impl Repository {
    fn create() -> Self {
        let repository = Self(TempDir::new().unwrap());
        repository.git(&["init", "--quiet", "--initial-branch=main", "."]);
        repository.write("switch", SWITCH);
        repository.write("hosts/flake.nix", FLAKE);
        repository.write("hosts/content", "one ");
        repository.write("hosts/token", "");
        repository.commit();
        repository
    }

    pub(crate) fn url(&self) -> String {
        format!("file://{}", self.0.path().display())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn write(&self, path: &str, content: &str) {
        let path = self.0.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// Commits all changes and returns the commit hash.
    pub(crate) fn commit(&self) -> String {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "-m", "a change"]);
        self.git(&["rev-parse", "HEAD"])
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        let output = Command::new("git")
            .args(["-c", "user.name=t", "-c", "user.email=t@example.com"])
            .args(arguments)
            .current_dir(self.0.path())
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }
}

/// Polls `holds`, a check of state outside the Kubernetes API. Returns whether the check became true
/// before the timeout.
pub(crate) async fn eventually_true(holds: impl Fn() -> bool) -> bool {
    let check = async || if holds() { Ok(()) } else { Err(()) };
    nico_testbed::within(TIMEOUT, check).await.is_ok()
}
