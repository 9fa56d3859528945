//! Plays the controller of MachineOperations.

use kube::ResourceExt;
use kube::api::{ListParams, Patch, PatchParams};
use nico_api::MachineOperation;
use nico_clock as clock;
use serde_json::json;

use crate::lab::{Lab, eventually};

impl Lab {
    /// Returns the operations that have not finished, sorted, such as `w-01 Reboot` or `w-01 Halt`.
    pub(crate) async fn open_operations(&self) -> Vec<String> {
        let mut open = Vec::from_iter(self.unfinished().await.iter().map(describe));
        open.sort();
        open
    }

    /// Waits until exactly these operations are open, and lets them succeed in the host's first boot.
    pub(crate) async fn complete(&self, expected: &[&str]) -> Vec<MachineOperation> {
        nico_testbed::eventually(crate::lab::TIMEOUT, &format!("{expected:?}"), async || {
            let open = self.open_operations().await;
            (open == expected).then_some(()).ok_or(open)
        })
        .await;
        let (operations, now) = (self.unfinished().await, format!("{:.0}", clock::now()));
        let status = Patch::Merge(json!({"status":
            {"phase": "Succeeded", "startedAt": now, "finishedAt": now, "bootId": "first"}}));
        let (api, parameters) = (self.api::<MachineOperation>(), PatchParams::default());
        for operation in &operations {
            assert!(operation.is_approved(), "{operation:?}");
            let name = operation.name_any();
            api.patch_status(&name, &parameters, &status).await.unwrap();
        }
        operations
    }

    /// Waits until the status has a blocker with this reason, and returns its message.
    pub(crate) async fn blocker(&self, reason: &str) -> String {
        eventually(&format!("the blocker {reason}"), async || {
            let mut blockers = self.status("home").await.blockers.into_iter();
            Some(blockers.find(|it| it.reason == reason)?.message)
        })
        .await
    }

    async fn unfinished(&self) -> Vec<MachineOperation> {
        let all = self.api::<MachineOperation>();
        let mut all = all.list(&ListParams::default()).await.unwrap().items;
        all.retain(|operation| !operation.is_finished());
        all
    }
}

fn describe(operation: &MachineOperation) -> String {
    let spec = &operation.spec;
    match &spec.shutdown {
        Some(shutdown) => format!("{} {:?}", spec.machine_ref.name, shutdown.step),
        None => format!("{} {:?}", spec.machine_ref.name, spec.type_),
    }
}
