//! Changes and tests the authorized keys of one host.

use nico_runtime::causes::chain;
use nico_ssh::{ConnectError, Deadlines, Session, Target, connect, quote};
use nico_terminal::text::printable;

use super::super::SCRIPT_TIMEOUT;
use super::keyring::{Key, Keyring};
use super::plan::HostState;

const SCRIPT: &str = include_str!("keys.sh");

/// Adds the new key, and checks over a new connection that the host accepts it.
pub(super) async fn authorize(target: &Target, keys: &Keyring) -> Result<HostState, ConnectError> {
    let session = connect(target, &Deadlines::default()).await?;
    let edited = edit(session, "authorize", keys).await;
    // The edit may have failed on a host whose configuration already declares the key.
    let mut offered = vec![&keys.new];
    offered.extend(&keys.old);
    Ok(match is_first_accepted(target, &offered).await {
        Ok(true) => HostState::NewKeyAccepted,
        Ok(false) | Err(ConnectError::AuthenticationFailed { .. }) => {
            let ignored = || "the SSH server ignores ~/.ssh/authorized_keys".to_owned();
            HostState::NewKeyRejected(edited.err().unwrap_or_else(ignored))
        }
        Err(error) => return Err(error),
    })
}

/// Removes the old keys in a session that the new key has opened, and checks that the host rejects each of them but
/// still accepts the new one.
pub(super) async fn revoke(target: &Target, keys: &Keyring) -> Result<HostState, ConnectError> {
    let edited = edit(log_in(target, &[&keys.new]).await?, "revoke", keys).await;
    for old in &keys.old {
        if is_first_accepted(target, &[old, &keys.new]).await? {
            return Ok(HostState::OldKeyAccepted(edited.err()));
        }
    }
    Ok(HostState::Rotated)
}

/// Logs in with one of `keys`, and returns whether it was the first. Testing a key together with one that works
/// avoids failed logins, for which OpenSSH and fail2ban block the client's address.
async fn is_first_accepted(target: &Target, keys: &[&Key]) -> Result<bool, ConnectError> {
    let session = log_in(target, keys).await?;
    let is_first = session.login_key().is_some_and(|used| keys[0].is(used));
    session.close().await;
    Ok(is_first)
}

async fn log_in(target: &Target, keys: &[&Key]) -> Result<Session, ConnectError> {
    let target = Target {
        credentials: Key::credentials(keys),
        ..target.clone()
    };
    connect(&target, &Deadlines::default()).await
}

/// Runs the script as the login user, and closes the session.
async fn edit(session: Session, action: &str, keys: &Keyring) -> Result<(), String> {
    let public = [&keys.new].into_iter().chain(&keys.old);
    let arguments = Vec::from_iter(public.map(|key| quote(&key.public())));
    let script = format!("set -- {action} {}\n{SCRIPT}", arguments.join(" "));
    let output = session
        .run("sh -s", script.as_bytes(), SCRIPT_TIMEOUT)
        .await;
    session.close().await;
    let cause = match output {
        Ok(output) if output.success() => return Ok(()),
        Ok(output) => {
            let stderr = printable(String::from_utf8_lossy(&output.stderr).trim());
            format!("{stderr} (exit code {})", output.status)
        }
        Err(error) => chain(&error),
    };
    Err(format!("cannot edit ~/.ssh/authorized_keys: {cause}"))
}
