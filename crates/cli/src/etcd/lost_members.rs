//! Switches off the control plane machines that a recovery cannot reach. They might carry on as a second cluster.

use nico_api::machine::PowerState;
use nico_api::machine_operation::OperationType;
use nico_api::{KubernetesCluster, Machine, MachineOperationSpec};

use crate::confirm;
use crate::connection::Management;
use crate::output::Screen;

pub(super) async fn switch_off(
    management: &Management,
    cluster: &KubernetesCluster,
    is_requested: bool,
    may_ask: bool,
) -> anyhow::Result<()> {
    let is_lost = |it: Machine| {
        it.label(nico_api::labels::ROLE) == Some("control-plane")
            && !it.responds()
            && it.power_state() == PowerState::PoweredOn
    };
    for name in cluster
        .status
        .iter()
        .flat_map(|it| it.applied_machines.keys())
    {
        if !management.api().get_opt(name).await?.is_some_and(is_lost) {
            continue;
        }
        let state = format!("{name} is unreachable, but has power.");
        if is_requested || may_ask && confirm::is_meant(&format!("{state} Switch it off?"))? {
            let spec = MachineOperationSpec {
                immediate: true,
                ..MachineOperationSpec::new(name, OperationType::PowerOff)
            };
            management.fleet().await?.power(spec, |_| {}).await?;
            Screen::new().say(&format!("{name} is switched off."))?;
        } else {
            Screen::remark(&format!("{state} --power-off would switch it off."));
        }
    }
    Ok(())
}
