//! Inspects the running system of a host, and activates a new one with automatic rollback.
//!
//! The work is done by one POSIX shell script, assembled from several files and [sent](scripts) once
//! for each boot of the host. For an activation, the script starts a background
//! process, the guard, which outlives both the SSH connection and the operator. The guard rolls
//! back to the previous system unless the activation is confirmed in time. Any result other than a
//! clean success is kept in a root-only record on the host until the operator has reported it.

pub(crate) mod cluster;
#[cfg(test)]
mod guard_tests;
pub(crate) mod kubernetes;
#[cfg(test)]
mod loader_tests;
mod scripts;
pub(crate) mod space;
pub(crate) mod staged;
mod state;

use std::time::Duration;

use nico_api::names::StorePath;
use nico_api::nixos_configuration::{ActivationAction, StagedSystem};
use nico_distribution::Distribution;
use nico_process::{Redactor, printable_line, tail};
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{RunError, Session, quote};

pub(crate) use state::{Cause, HostState, Record, RecordState};

/// The script, which implements both the queries and the guard.
const GUARD: &str = concat!(
    include_str!("record.sh"),
    include_str!("units.sh"),
    include_str!("etcd.sh"),
    include_str!("token.sh"),
    include_str!("manifests.sh"),
    include_str!("boot.sh"),
    include_str!("../../../boot/src/unlock.sh"),
    include_str!("loader.sh"),
    include_str!("trial.sh"),
    include_str!("lockout.sh"),
    include_str!("guard.sh")
);

/// Timeout for inspecting a host and for other short commands.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for a command that tests whether the disks unlock.
const UNLOCK_TIMEOUT: Duration = Duration::from_secs(90);

/// Extra time that the guard gets on top of the timeouts of the activation steps. The guard may
/// wait for the boot to finish, for units that are still starting, and for the removal of the
/// host's etcd member.
const GUARD_ALLOWANCE: Duration = Duration::from_secs(660);

/// Exit code of the script when the guard of another attempt is running.
const STATUS_BUSY: u32 = 75;

/// Exit code of the script when it changed nothing because it cannot write its record.
const STATUS_REFUSED: u32 = 74;

/// Exit code of the script when the guard could not be started.
const STATUS_NOT_STARTED: u32 = 71;

/// An error while running the script on a host.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The command could not be run, or the connection was lost.
    #[error("cannot {task} on the host: {source}")]
    Session {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The underlying error.
        source: RunError,
    },
    /// The script exited with an unexpected code.
    #[error("cannot {task} on the host (exit code {status}):\n{tail}")]
    Script {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The exit code.
        status: u32,
        /// The last lines of the error output.
        tail: String,
    },
    /// The guard of another attempt is running.
    #[error("waiting for another activation on the host to finish")]
    Busy,
    /// The host cannot write the activation record, so the activation did not start.
    #[error("cannot write the activation record on the host, so nothing was changed:\n{tail}")]
    Refused {
        /// The last lines of the error output.
        tail: String,
    },
    /// The guard could not be started.
    #[error("cannot start the rollback guard on the host, so nothing was changed")]
    NotStarted,
}

impl Categorized for HostError {
    /// All errors are retried, because the problem on the host may be temporary.
    fn category(&self) -> Category {
        match self {
            Self::Busy
            | Self::Session {
                source: RunError::NotRoot { .. },
                ..
            } => Category::Waiting,
            Self::Session { .. }
            | Self::Script { .. }
            | Self::Refused { .. }
            | Self::NotStarted => Category::Transient,
        }
    }
}

impl HostError {
    /// Returns whether the connection was lost, in which case the command may still be running.
    pub(crate) fn is_lost_connection(&self) -> bool {
        matches!(
            self,
            Self::Session {
                source: RunError::ConnectionLost { .. },
                ..
            }
        )
    }
}

/// One request to activate a system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Activation<'a> {
    /// The name of this attempt to apply a configuration. The host does not repeat an attempt for
    /// which it has a record.
    pub attempt: &'a str,
    /// The system, which must already be on the host.
    pub system: &'a StorePath,
    /// The action for `switch-to-configuration`.
    pub action: ActivationAction,
    /// Time for which the host waits for a confirmation before it rolls back. `None` disables
    /// rollback.
    pub confirm_timeout: Option<Duration>,
    /// Timeout for each step on the host.
    pub timeout: Duration,
    /// Timeout for the switch to the new system, which may be shorter than that of the other steps.
    pub switch_timeout: Duration,
    /// Time for which the services that the activation starts are watched for a first crash.
    pub min_healthy_time: Duration,
    /// Whether the host ran this system before an update that has failed. Pre-switch checks are then skipped.
    pub is_rollback: bool,
    /// Time that a trial boot may take. Zero disables it.
    pub boot_timeout: Duration,
    /// Whether a lock-out that survives the rollback may end with a reboot.
    pub reboots_after_lockout: bool,
    /// The directory of delivered files to activate with the system, relative to `/var/lib/nio`.
    /// The link `/var/lib/nio/files` points to this directory unless the activation is rolled back.
    /// `None` keeps the current files.
    pub files: Option<&'a str>,
    /// A service that restarts with the switch and with its rollback, because a file that it reads has changed.
    pub restarts: Option<&'a str>,
}

/// Reads the state of a host.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn inspect(session: &Session) -> Result<HostState, HostError> {
    let redactor = Redactor::default();
    let arguments = ["inspect"];
    run_and_parse(
        session,
        "inspect the running system",
        &arguments,
        COMMAND_TIMEOUT,
        &redactor,
    )
    .await
}

/// Tells a host that NICO can log in, and reads its state. `session` must be new.
pub(crate) async fn report_login(
    session: &Session,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    run_and_parse(
        session,
        "report the login",
        &["login"],
        COMMAND_TIMEOUT,
        redactor,
    )
    .await
}

/// All that decides whether a host gets a system.
pub(crate) struct Assessment {
    pub(crate) state: HostState,
    /// What the running host needs in order to boot, if that was asked for.
    pub(crate) boot: Option<nico_boot::Facts>,
    pub(crate) space: space::Space,
    /// The output of the caller's script.
    pub(crate) survey: String,
}

/// Inspects a host, measures its store and runs the script `survey`, in one command.
pub(crate) async fn assess(
    session: &Session,
    reads_boot: bool,
    survey: scripts::Call<'_>,
) -> Result<Assessment, HostError> {
    let (boot, redactor) = (
        if reads_boot { nico_boot::SCRIPT } else { ":" },
        Redactor::default(),
    );
    let calls: [scripts::Call<'_>; _] = [
        (&script(), &["inspect"]),
        (boot, &[]),
        (space::SCRIPT, &["store", "", "/nix/store"]),
        survey,
    ];
    let mut outputs = scripts::run(
        session,
        "inspect the running system",
        &calls,
        COMMAND_TIMEOUT * 4,
        &redactor,
    )
    .await?
    .into_iter();
    let mut next = || outputs.next().unwrap_or_default();
    Ok(Assessment {
        state: parse(&next(), &redactor),
        boot: reads_boot.then_some(nico_boot::Facts::parse(&next())),
        space: space::Space::read(&next()),
        survey: next(),
    })
}

/// Returns the parts in which a system on the host differs from the running one, if they can be listed.
pub(crate) async fn differences(session: &Session, system: &StorePath) -> Option<Vec<String>> {
    let (script, redactor) = (include_str!("host/differences.sh"), Redactor::default());
    let stdout = run_script(
        session,
        "compare the systems",
        script,
        &[system.as_str()],
        COMMAND_TIMEOUT,
        &redactor,
    )
    .await
    .ok()?;
    let parts = Vec::from_iter(
        stdout
            .lines()
            .filter_map(|it| it.strip_prefix("differs: "))
            .map(printable_line),
    );
    (parts.len() <= StagedSystem::MAX_DIFFERENCES).then_some(parts)
}

/// Returns the unit with which a system on the host would start a control plane.
pub(crate) async fn control_plane_unit(
    session: &Session,
    system: &StorePath,
) -> Result<Option<String>, HostError> {
    let (task, redactor) = ("read the role of the system", Redactor::default());
    let script = nico_distribution::script::find_control_plane(system.as_str());
    let stdout = run_script(session, task, &script, &[], COMMAND_TIMEOUT, &redactor).await?;
    let mut lines = stdout.lines();
    Ok(lines.find_map(|line| line.strip_prefix("control-plane: ").map(str::to_owned)))
}

/// Activates a system. If the host already has a record of this attempt, only returns the host's
/// state. Returns when the host is waiting for a confirmation or the activation has finished. The
/// host continues on its own if the connection is lost.
///
/// # Errors
/// [`HostError`]. The result of the activation itself is in the [`Record`].
pub(crate) async fn activate(
    session: &Session,
    activation: &Activation<'_>,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let action = match activation.action {
        ActivationAction::Switch => "switch",
        ActivationAction::Boot => "boot",
        ActivationAction::Test => "test",
    };
    let (rollback, seconds) = match activation.confirm_timeout {
        Some(timeout) => ("yes", timeout.as_secs().max(1)),
        None => ("no", 0),
    };
    let arguments = [
        "start",
        activation.attempt,
        activation.system.as_str(),
        action,
        rollback,
        &seconds.to_string(),
        &activation.timeout.as_secs().to_string(),
        activation.files.unwrap_or_default(),
        &activation.switch_timeout.as_secs().max(1).to_string(),
        &activation.min_healthy_time.as_secs().to_string(),
        if activation.is_rollback { "yes" } else { "no" },
        &activation.boot_timeout.as_secs().to_string(),
        if activation.reboots_after_lockout {
            "yes"
        } else {
            "no"
        },
        activation.restarts.unwrap_or_default(),
    ];
    let timeout = activation.timeout * 2 + activation.min_healthy_time + GUARD_ALLOWANCE;
    let task = "activate the system";
    run_and_parse(session, task, &arguments, timeout, redactor).await
}

/// Confirms an attempt's activation and waits until the host has either kept the new system or
/// rolled back. `session` must have been opened after the activation, to prove that the host is
/// still reachable.
///
/// # Errors
/// [`HostError`]. The result of the activation itself is in the [`Record`], which is absent after a
/// clean success.
pub(crate) async fn confirm(
    session: &Session,
    attempt: &str,
    timeout: Duration,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let arguments = ["confirm", attempt, &timeout.as_secs().to_string()];
    let timeout = timeout * 3 + GUARD_ALLOWANCE;
    let task = "confirm the activation";
    run_and_parse(session, task, &arguments, timeout, redactor).await
}

/// Checks a host that has rebooted while `activation.system` was waiting for that. If the host runs another system, or
/// units have failed, the guard restores the boot default.
///
/// # Errors
/// [`HostError`]. The result of the check itself is in the [`Record`], which is absent after a success.
pub(crate) async fn check_boot(
    session: &Session,
    activation: &Activation<'_>,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let rollback = activation.confirm_timeout.map_or("no", |_| "yes");
    let [limit, watch] =
        [activation.timeout, activation.min_healthy_time].map(|it| it.as_secs().to_string());
    let arguments = [
        "booted",
        activation.attempt,
        activation.system.as_str(),
        rollback,
        &limit,
        &watch,
    ];
    let timeout = activation.timeout + activation.min_healthy_time + GUARD_ALLOWANCE;
    run_and_parse(session, "check the boot", &arguments, timeout, redactor).await
}

/// Ends the trial in the boot with the ID `boot`: its system becomes the default, or the host reboots. Without a verdict,
/// the host's units decide.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn end_trial(
    session: &Session,
    boot: &str,
    has_passed: Option<bool>,
) -> Result<HostState, HostError> {
    let verdict = has_passed.map_or("check", |it| if it { "keep" } else { "fail" });
    run_and_parse(
        session,
        "end the trial boot",
        &["judge", boot, verdict],
        GUARD_ALLOWANCE,
        &Redactor::default(),
    )
    .await
}

/// Makes a host fall back from the trial in the boot with the ID `boot`, because no other host can log in.
pub(crate) async fn end_locked_out_trial(session: &Session, boot: &str) -> Result<(), HostError> {
    let (arguments, redactor) = (["judge", boot, "locked-out"], Redactor::default());
    match run(
        session,
        "end the trial boot",
        &arguments,
        COMMAND_TIMEOUT,
        &redactor,
    )
    .await
    {
        Err(error) if error.is_lost_connection() => Ok(()),
        result => result.map(drop),
    }
}

/// Removes the record of a finished attempt after its result was reported.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn delete_record(session: &Session, attempt: &str) -> Result<(), HostError> {
    let redactor = Redactor::default();
    let arguments = ["forget", attempt];
    let task = "remove the record of the attempt";
    run(session, task, &arguments, COMMAND_TIMEOUT, &redactor).await?;
    Ok(())
}

/// Reboots the host if its boot ID is still `boot`.
///
/// # Errors
/// [`HostError`].
pub(crate) async fn reboot(session: &Session, boot: &str) -> Result<(), HostError> {
    let redactor = Redactor::default();
    let arguments = ["reboot", boot];
    match run(session, "reboot", &arguments, UNLOCK_TIMEOUT, &redactor).await {
        // The reboot may close the connection before the command returns.
        Err(error) if error.is_lost_connection() => Ok(()),
        result => result.map(|_| ()),
    }
}

async fn run_and_parse(
    session: &Session,
    task: &'static str,
    arguments: &[&str],
    timeout: Duration,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let stdout = run(session, task, arguments, timeout, redactor).await?;
    Ok(parse(&stdout, redactor))
}

fn parse(stdout: &str, redactor: &Redactor) -> HostState {
    let mut state = state::read(stdout);
    if let Some(record) = &mut state.record {
        let lines = record.output.lines();
        let lines = lines.map(|line| printable_line(&redactor.redact_log_line(line)));
        record.output = lines.collect::<Vec<_>>().join("\n");
    }
    state
}

/// Runs the guard script as root and returns its standard output.
async fn run(
    session: &Session,
    task: &'static str,
    arguments: &[&str],
    timeout: Duration,
    redactor: &Redactor,
) -> Result<String, HostError> {
    Ok(
        scripts::run(session, task, &[(&script(), arguments)], timeout, redactor)
            .await?
            .concat(),
    )
}

/// Runs a script as root and returns its standard output.
async fn run_script(
    session: &Session,
    task: &'static str,
    script: &str,
    arguments: &[&str],
    timeout: Duration,
    redactor: &Redactor,
) -> Result<String, HostError> {
    let arguments: Vec<String> = arguments.iter().map(|argument| quote(argument)).collect();
    let output = session
        .run_as_root(
            &format!("sh -s -- {}", arguments.join(" ")),
            script.as_bytes(),
            timeout,
        )
        .await
        .map_err(|source| HostError::Session { task, source })?;
    let tail = tail(&output.stderr, redactor);
    match output.status {
        0 => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        STATUS_BUSY => Err(HostError::Busy),
        STATUS_REFUSED => Err(HostError::Refused { tail }),
        STATUS_NOT_STARTED => Err(HostError::NotStarted),
        status => Err(HostError::Script { task, status, tail }),
    }
}

/// Returns the script as it is sent to the host. The script's text is assigned to a shell variable
/// and then evaluated. This way a truncated script never runs, and the script can start the guard
/// process from the same variable.
fn script() -> String {
    let layouts = Distribution::ALL.map(|distribution| {
        let data = distribution.etcd_data_directory();
        format!("{data} {}", distribution.units().join(" "))
    });
    let packages = Distribution::ALL
        .map(Distribution::package_names)
        .concat()
        .join("|");
    let guard = format!(
        "versioned_packages='{packages}|etcd|etcdserver'\netcd_layouts={}\nleave_etcd={}\nholds_quorum={}\netcd_version={}\n{GUARD}",
        quote(&layouts.join("\n")),
        quote(&nico_distribution::script::leave_etcd()),
        quote(&nico_distribution::script::holds_quorum()),
        quote(&nico_distribution::script::etcd_version())
    );
    let code = guard
        .lines()
        .map(str::trim_start)
        .filter(|it| !it.starts_with('#'));
    format!(
        "guard={}\neval \"$guard\"\n",
        quote(&Vec::from_iter(code).join("\n"))
    )
}
