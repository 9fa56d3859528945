//! The steps of `nico sandbox up`, whose management cluster has no Git sync.

use std::fs;

use tokio::task;

use super::narrator::Narrator;
use super::story::{manifest, write};
use super::{DemoError, Kubernetes};
use crate::manifests;
use crate::sandbox::Sandbox;
use crate::stack::Stack;
use crate::state::file_error;

impl Narrator {
    pub(super) async fn start_operator(&mut self, sandbox: Sandbox) -> Result<Stack, DemoError> {
        let begun =
            self.step("A management cluster: `nico apiserver` and `nico operator`, two processes");
        let mut stack = task::block_in_place(|| Stack::start(sandbox, &[]))?;
        self.check_interrupt()?;
        let kubectl = stack.kubectl();
        let crds = kubectl.directory().join("crds");
        fs::create_dir_all(&crds).map_err(file_error("create", &crds))?;
        for (name, crd) in nico_api::crds::all() {
            // JSON is YAML too.
            write(&crds.join(name), &serde_json::to_string_pretty(&crd)?)?;
        }
        self.user(&kubectl, &["apply", "-f", "crds/"]).await?;
        let wait = ["wait", "--for=condition=Established", "crd", "--all"];
        self.user(&kubectl, &wait).await?;
        task::block_in_place(|| stack.start_operator())?;
        self.check_interrupt()?;
        self.terminal.done(begun.elapsed(), "both are ready");
        Ok(stack)
    }

    /// Applies the Machines, and writes the manifest of a cluster for the user.
    pub(super) async fn apply_machines(
        &mut self,
        stack: &Stack,
        kubernetes: &Kubernetes,
    ) -> Result<(), DemoError> {
        self.step("Five machines, ready to use");
        self.prepare(stack, kubernetes).await?;
        let (sandbox, kubectl) = (stack.sandbox(), stack.kubectl());
        write(
            &kubectl.directory().join("machines.yaml"),
            &manifests::machines(sandbox),
        )?;
        write(
            &kubectl.directory().join("cluster.yaml"),
            &manifest(sandbox, kubernetes),
        )?;
        self.user(&kubectl, &["apply", "-f", "machines.yaml"])
            .await
            .map(drop)
    }
}
