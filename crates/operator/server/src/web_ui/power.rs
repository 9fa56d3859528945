//! Handles the forms that switch the power of a machine.

use std::time::Duration;

use nico_api::MachineOperationSpec;
use nico_api::machine_operation::OperationType;
use nico_enrolment::Fleet;

use super::draft::Draft;
use super::error::RequestError;

/// The time for which the form waits for a refusal. A drain may take much longer, and shows in the Events.
const TIMEOUT: Duration = Duration::from_secs(15);

pub(super) async fn switch(fleet: Fleet, name: &str, fields: &Draft) -> Result<(), RequestError> {
    let type_ = match fields.field("action") {
        "power-on" => OperationType::PowerOn,
        "power-off" => OperationType::PowerOff,
        "power-cycle" => OperationType::PowerCycle,
        _ => return Err(RequestError::NotFound),
    };
    if type_.is_disruptive() {
        fields.confirm(name)?;
    }
    let spec = MachineOperationSpec::new(name, type_);
    let task = tokio::spawn(async move { fleet.power(spec, |_| {}).await });
    if let Ok(Ok(result)) = tokio::time::timeout(TIMEOUT, task).await {
        result?;
    }
    Ok(())
}
