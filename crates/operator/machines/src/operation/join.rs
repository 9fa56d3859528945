//! Carries join credentials from a control plane to the host that joins.
//!
//! The credentials exist only in this module's memory and on the standard input of the host's hook.
//! An attempt that is repeated, for example by a restarted operator, creates new ones.

use std::time::Duration;

use kube::ResourceExt;
use nico_api::Machine;
use nico_distribution::{JoinCredentials, JoinRole, says_needs_join, script};
use nico_runtime::causes::chain;
use nico_ssh::{Access, Deadlines, Session};

use super::plan::CommandError;
use super::remote::Task;

const ASK_TIMEOUT: Duration = Duration::from_secs(30);

/// Longer than the limits in the scripts, whose messages name the command that hangs.
const CREATE_TIMEOUT: Duration = Duration::from_secs(200);
const JOIN_TIMEOUT: Duration = Duration::from_secs(630);

/// Joins the host of `session` to the cluster of `through`, unless the host has already joined.
pub(super) async fn join(
    access: &Access,
    session: &Session,
    through: &Machine,
    role: JoinRole,
) -> Result<(), CommandError> {
    let ask = Task {
        description: "tell whether the host needs to join",
        label: "NeedsJoin",
        timeout: ASK_TIMEOUT,
    };
    let answer = ask.run(session, &script::needs_join()).await?;
    ask.check(&answer, &JoinCredentials::default())?;
    if !says_needs_join(&String::from_utf8_lossy(&answer.stdout)) {
        return Ok(());
    }
    // Any error is final, so that the next operation can choose another control plane.
    let credentials = create_credentials(access, through, role).await.map_err(
        |(CommandError::Failed(cause) | CommandError::Interrupted(cause))| {
            CommandError::Failed(cause)
        },
    )?;
    let join = Task {
        description: "join the cluster",
        label: "Join",
        timeout: JOIN_TIMEOUT,
    };
    let output = join.run(session, &script::join(&credentials)).await?;
    join.check(&output, &credentials)
}

async fn create_credentials(
    access: &Access,
    through: &Machine,
    role: JoinRole,
) -> Result<JoinCredentials, CommandError> {
    let description = format!("create join credentials on {}", through.name_any());
    let failed = |cause| CommandError::Failed(format!("Cannot {description}: {cause}"));
    let create = Task {
        description: &description,
        label: "CreateJoinCredentials",
        timeout: CREATE_TIMEOUT,
    };
    let connected = access.connect(through, &Deadlines::default()).await;
    let session = connected.map_err(|error| failed(chain(&error)))?;
    let script = script::create_join_credentials(role);
    let output = create.run(&session, &script).await;
    session.close().await;
    let output = output?;
    let credentials = JoinCredentials::read(&String::from_utf8_lossy(&output.stdout));
    create.check(&output, &credentials)?;
    let validated = credentials.validate();
    validated.map_err(|error| failed(error.to_string()))?;
    Ok(credentials)
}
