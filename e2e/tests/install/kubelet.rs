//! A stand-in for the kubelet: runs the container of a Deployment in the file system of its image, with `bwrap`.
//!
//! After kubernetes/kubernetes: an `emptyDir` has mode 0777 (`pkg/volume/emptydir`), projected files have
//! `defaultMode` (`pkg/volume/projected`), `command` replaces both entrypoint and arguments of the image. The root
//! is read-only, only added capabilities are kept, and none can be gained. There is no seccomp profile.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{ConfigMap, ObjectFieldSelector, PodSpec, Volume};
use kube::Api;
use nico_e2e::{Lab, eventually};
use nico_sandbox::stack;
use serde_json::Value;

const NAMESPACE: &str = "nico-system";

pub(crate) struct Pod {
    sandboxing: Vec<String>,
    /// What the container runs.
    pub(crate) command: Vec<String>,
}

impl Pod {
    /// Prepares the volumes of the operator. `bundle` is its unpacked image.
    pub(crate) async fn prepare(lab: &Lab, bundle: &Path) -> Result<Self> {
        let deployment: Deployment = Api::namespaced(lab.client.clone(), NAMESPACE)
            .get("nico-operator")
            .await?;
        let pod = deployment
            .spec
            .and_then(|it| it.template.spec)
            .context("no Pod")?;
        let container = pod.containers[0].clone();
        let root = bundle.join("rootfs").display().to_string();
        let mut words = Vec::new();
        let mut add = |more: &[&str]| words.extend(more.iter().map(ToString::to_string));
        add(&[
            "--bind", &root, "/", "--dev", "/dev", "--proc", "/proc", "--chdir", "/",
        ]);
        for mount in container.volume_mounts.iter().flatten() {
            let volume = pod
                .volumes
                .iter()
                .flatten()
                .find(|it| it.name == mount.name)
                .context("no volume")?;
            let source = fill(lab, &pod, volume, &bundle.join(&mount.name)).await?;
            // bwrap follows absolute links, and makes parents with mode 0700.
            let target = mount.mount_path.replace("/var/run/", "/run/");
            fs::create_dir_all(format!("{root}{target}"))?;
            add(&["--bind", &source, &target]);
        }
        ensure!(fs::read_link(format!("{root}/var/run"))? == Path::new("/run"));
        add(&[
            "--remount-ro",
            "/",
            "--unshare-pid",
            "--as-pid-1",
            "--die-with-parent",
            "--clearenv",
            "--cap-drop",
            "ALL",
        ]);
        for capability in container
            .security_context
            .and_then(|it| it.capabilities?.add)
            .unwrap_or_default()
        {
            add(&["--cap-add", &format!("CAP_{capability}")]);
        }
        let image: Value = serde_json::from_slice(&fs::read(bundle.join("config.json"))?)?;
        let of_image = image["process"]["env"].as_array().into_iter().flatten();
        for (name, value) in of_image.filter_map(|it| it.as_str()?.split_once('=')) {
            add(&["--setenv", name, value]);
        }
        let api = lab.stack.sandbox().network().management().to_string();
        add(&[
            "--setenv",
            "KUBERNETES_SERVICE_HOST",
            &api,
            "--setenv",
            "KUBERNETES_SERVICE_PORT",
            "6443",
        ]);
        for variable in container.env.iter().flatten() {
            let value = match &variable.value_from {
                Some(source) => field(source.field_ref.as_ref())?,
                None => variable.value.as_deref().unwrap_or_default(),
            };
            add(&["--setenv", &variable.name, value]);
        }
        Ok(Self {
            sandboxing: words,
            command: container.command.context("no command")?,
        })
    }

    /// A command whose further arguments run in the container.
    pub(crate) fn exec(&self, lab: &Lab) -> Command {
        let mut command = stack::in_network(lab.stack.sandbox());
        command.arg("bwrap").args(&self.sandboxing);
        command
    }
}

/// Makes a volume in `folder`, and gives its path.
async fn fill(lab: &Lab, pod: &PodSpec, volume: &Volume, folder: &Path) -> Result<String> {
    if let Some(host) = &volume.host_path {
        return Ok(host.path.clone());
    }
    fs::create_dir(folder)?;
    fs::set_permissions(folder, Permissions::from_mode(0o777))?;
    let projected = volume.projected.clone().unwrap_or_default();
    let mut files = Vec::new();
    for source in projected.sources.unwrap_or_default() {
        if let Some(token) = source.service_account_token {
            let account = pod.service_account_name.as_deref().unwrap_or("default");
            let text = lab
                .kubectl(&["create", "token", account, "-n", NAMESPACE])
                .await?;
            files.push((token.path, text.trim().to_owned()));
        }
        if let Some(map) = source.config_map {
            let maps: Api<ConfigMap> = Api::namespaced(lab.client.clone(), NAMESPACE);
            files
                .extend(eventually(&map.name, async || Ok(maps.get(&map.name).await?.data)).await?);
        }
        for item in source
            .downward_api
            .and_then(|it| it.items)
            .unwrap_or_default()
        {
            files.push((item.path, field(item.field_ref.as_ref())?.to_owned()));
        }
    }
    let mode = Permissions::from_mode(projected.default_mode.unwrap_or(0o644).try_into()?);
    for (name, text) in files {
        fs::write(folder.join(&name), text)?;
        fs::set_permissions(folder.join(name), mode.clone())?;
    }
    Ok(folder.display().to_string())
}

fn field(selector: Option<&ObjectFieldSelector>) -> Result<&'static str> {
    match selector.map(|it| it.field_path.as_str()) {
        Some("metadata.name") => Ok("nico-operator-0"),
        Some("metadata.namespace") => Ok(NAMESPACE),
        other => bail!("the stand-in does not know {other:?}"),
    }
}
