//! An API server, a Git repository and a controller for one test.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::conditions::is_crd_established;
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Config, ResourceExt};
use nico_api::{
    GitSync, GitSyncSpec, GitSyncStatus, KubernetesCluster, Machine, NixosConfiguration, labels,
};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::Fence;
use nico_runtime::namespaces::Namespaces;
use nico_sync::{Metrics, Settings};
use nico_testbed::ControlPlane;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Lab {
    pub(crate) plane: ControlPlane,
    pub(crate) client: Client,
    pub(crate) directory: TempDir,
    pub(crate) registry: Registry,
    metrics: Metrics,
    controller: Option<AbortOnDropHandle<()>>,
}

impl Lab {
    /// Starts a controller with a GitSync for an empty repository. Only requests start a sync, not the interval.
    pub(crate) async fn start() -> Self {
        let plane = ControlPlane::start_embedded().await.unwrap();
        let client = plane.client().await.unwrap();
        let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
        for (_, crd) in nico_api::crds::all()
            .into_iter()
            .chain(nico_api::crds::server_only())
        {
            let name = crds
                .create(&PostParams::default(), &crd)
                .await
                .unwrap()
                .name_any();
            await_condition(crds.clone(), &name, is_crd_established())
                .await
                .unwrap();
        }
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        let directory = tempfile::tempdir().unwrap();
        let mut lab = Self {
            plane,
            client,
            directory,
            registry,
            metrics,
            controller: None,
        };
        fs::create_dir(lab.repository()).unwrap();
        lab.git(&["init", "--quiet", "--initial-branch=main"]);
        let mut spec = GitSyncSpec::new(lab.url());
        spec.interval = Duration::from_secs(3600).into();
        nico_sync::enable(&lab.client, "default", "main", spec)
            .await
            .unwrap();
        lab.restart_as("controller").await;
        lab
    }

    /// Aborts the controller without a shutdown.
    pub(crate) async fn kill(&mut self) {
        if let Some(controller) = self.controller.take() {
            controller.abort();
            controller.await.unwrap_err();
        }
    }

    pub(crate) async fn restart_as(&mut self, user: &str) {
        self.kill().await;
        let kubeconfig = self
            .plane
            .embedded()
            .unwrap()
            .kubeconfig_for(user, &["system:masters"])
            .unwrap();
        let options = KubeConfigOptions::default();
        let config =
            Config::from_custom_kubeconfig(Kubeconfig::from_yaml(&kubeconfig).unwrap(), &options)
                .await;
        let client = Client::try_from(config.unwrap()).unwrap();
        let context = Context {
            events: Events::new(client.clone(), "test"),
            client,
            shutdown: CancellationToken::new(),
            namespace: "default".to_owned(),
            fence: Fence::open(),
            namespaces: Namespaces::ALL,
        };
        let settings = Settings {
            directory: self.directory.path().join(user),
            allow_file_urls: true,
            default_git_repo: None,
        };
        let task = tokio::spawn(nico_sync::run(context, settings, self.metrics.clone()));
        self.controller = Some(AbortOnDropHandle::new(task));
    }

    pub(crate) fn repository(&self) -> PathBuf {
        self.directory.path().join("repository")
    }

    pub(crate) fn url(&self) -> String {
        format!("file://{}", self.repository().display())
    }

    pub(crate) fn run(&self, program: &str, arguments: &[&str]) -> String {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.repository());
        command
            .env("GNUPGHOME", self.directory.path())
            .env("GIT_CONFIG_GLOBAL", "/dev/null");
        let output = command.output().unwrap();
        assert!(
            output.status.success(),
            "{program} {arguments:?}: {output:?}"
        );
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        self.run(
            "git",
            &[
                &["-c", "user.name=Test", "-c", "user.email=test@example.org"],
                arguments,
            ]
            .concat(),
        )
    }

    /// Commits files under `manifests/`, and returns the commit. An empty text removes its file.
    pub(crate) fn push(&self, files: &[(&str, &str)]) -> String {
        for (name, text) in files {
            let path = self.repository().join("manifests").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            if text.is_empty() {
                fs::remove_file(path)
            } else {
                fs::write(path, text)
            }
            .unwrap();
        }
        self.git(&["add", "--all"]);
        self.git(&[
            "commit",
            "--quiet",
            "--allow-empty",
            "--message",
            "Change the manifests",
        ]);
        self.git(&["rev-parse", "HEAD"])
    }

    pub(crate) async fn git_sync(&self) -> GitSync {
        nico_sync::get(&self.client, "default", "main")
            .await
            .unwrap()
    }

    /// Syncs, checks the reason of the result, and returns the status.
    pub(crate) async fn sync(&self, reason: &str) -> GitSyncStatus {
        let sync = nico_sync::sync_now(&self.client, "default", "main", TIMEOUT).await;
        let status = sync.unwrap().status.unwrap();
        assert_eq!(status.conditions[0].reason, reason, "{status:#?}");
        status
    }

    /// Returns the API and the name of `Kind/name`.
    pub(crate) fn api<'a>(&self, object: &'a str) -> (Api<DynamicObject>, &'a str) {
        let (kind, name) = object.split_once('/').unwrap();
        let resource = match kind {
            "Secret" => ApiResource::erase::<k8s_openapi::api::core::v1::Secret>(&()),
            "Machine" => ApiResource::erase::<Machine>(&()),
            "NixosConfiguration" => ApiResource::erase::<NixosConfiguration>(&()),
            "KubernetesCluster" => ApiResource::erase::<KubernetesCluster>(&()),
            _ => ApiResource::erase::<GitSync>(&()),
        };
        (
            Api::default_namespaced_with(self.client.clone(), &resource),
            name,
        )
    }

    /// Returns an object, or null if it does not exist.
    pub(crate) async fn get(&self, object: &str) -> Value {
        let (api, name) = self.api(object);
        json!(api.get_opt(name).await.unwrap())
    }

    pub(crate) async fn commit_of(&self, object: &str) -> Value {
        self.get(object).await["metadata"]["annotations"][labels::SYNCED_COMMIT].clone()
    }

    pub(crate) async fn patch(&self, object: &str, patch: Value) {
        let (api, name) = self.api(object);
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(&patch));
        api.patch(name, &parameters, &patch).await.unwrap();
    }

    /// Applies manifests as `nico apply` does.
    pub(crate) async fn apply(&self, text: &str) {
        for object in nico_enrolment::manifests::parse(text.as_bytes(), "test").unwrap() {
            nico_enrolment::manifests::apply(&self.client, "default", &object, false)
                .await
                .unwrap();
        }
    }

    /// Returns all objects of the kinds that can be synced.
    pub(crate) async fn objects(&self) -> Vec<Value> {
        let mut objects = Vec::new();
        for kind in [
            "Secret/",
            "Machine/",
            "NixosConfiguration/",
            "KubernetesCluster/",
        ] {
            let list = self.api(kind).0.list(&ListParams::default()).await.unwrap();
            objects.extend(list.into_iter().map(|it| json!(it)));
        }
        objects
    }

    /// Waits for an Event whose `reason: note` contains `text`, and returns all Events in that form.
    pub(crate) async fn event(&self, text: &str) -> String {
        let api: Api<Event> = Api::default_namespaced(self.client.clone());
        nico_testbed::eventually(TIMEOUT, text, async || {
            let events = api.list(&ListParams::default()).await.unwrap().into_iter();
            let all: String = events
                .map(|it| format!("{}: {}\n", it.reason.unwrap(), it.note.unwrap()))
                .collect();
            if all.contains(text) {
                Ok(all)
            } else {
                Err(all)
            }
        })
        .await
    }

    /// Returns a cluster of this repository. `rest` are further lines of its spec, from line 8 on.
    pub(crate) fn cluster(&self, rest: &str) -> String {
        format!(
            "apiVersion: nico.homystack.com/v1alpha1\nkind: KubernetesCluster\nmetadata:\n  name: home\nspec:\n  \
             gitRepo: {}\n  controlPlane: {{machines: [cp-01]}}\n{rest}",
            self.url()
        )
    }

    /// Returns a configuration of this repository. `rest` are further lines of its spec, from line 8 on.
    pub(crate) fn configuration(&self, rest: &str) -> String {
        format!(
            "apiVersion: nio.homystack.com/v1alpha1\nkind: NixosConfiguration\nmetadata: {{name: web}}\nspec:\n  \
             gitRepo: {}/\n  flake: '#web'\n  machineRef: {{name: web}}\n{rest}",
            self.url()
        )
    }

    /// Encrypts the Secrets in `text` for the GitSync.
    pub(crate) async fn encrypted(&self, text: &str) -> String {
        let recipients = nico_sync::recipients(&self.client, &self.git_sync().await)
            .await
            .unwrap();
        encrypt(text, &recipients[0], "^(data|stringData)$")
    }
}

pub(crate) fn encrypt(text: &str, recipient: &str, fields: &str) -> String {
    let rules = format!("creation_rules: [{{age: {recipient}, encrypted_regex: '{fields}'}}]");
    let rules = nico_sops::Rules::parse(&rules, "/").unwrap();
    rules.encrypt(Path::new("/secret.yaml"), text).unwrap()
}

/// Returns a Machine. `rest` are further lines of its spec, from line 7 on.
pub(crate) fn machine(name: &str, rest: &str) -> String {
    format!(
        "apiVersion: nio.homystack.com/v1alpha1\nkind: Machine\nmetadata:\n  name: {name}\nspec:\n  hostname: {name}.test\n{rest}"
    )
}

/// Returns a Secret. `rest` are its further lines, from line 5 on.
pub(crate) fn secret(name: &str, rest: &str) -> String {
    format!("apiVersion: v1\nkind: Secret\nmetadata:\n  name: {name}\n{rest}")
}
