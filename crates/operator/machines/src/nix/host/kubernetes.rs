//! Asks a host which version of Kubernetes the services of a system would run.

use nico_api::names::StorePath;
use nico_distribution::Distribution;
use nico_process::Redactor;
use nico_ssh::Session;

use super::{COMMAND_TIMEOUT, HostError, run_script};
use crate::nix::version_in;

/// Prints the closure of the programs of the services `$2…` in the system `$1`.
const SCRIPT: &str = r#"PATH=$PATH:/run/current-system/sw/bin:/nix/var/nix/profiles/default/bin
units=$1/etc/systemd/system
shift
for unit; do cat "$units/$unit.service" "$units/$unit.service.d"/*.conf; done 2>/dev/null |
  grep '^ExecStart=' | grep -o "/nix/store/[^/ \"']*" | xargs -r nix-store --query --requisites
"#;

/// Returns the version of a system that the host has. Unlike the whole closure, the services have only one.
pub(crate) async fn version(
    session: &Session,
    system: &StorePath,
) -> Result<Option<String>, HostError> {
    let units = Distribution::ALL.into_iter().flat_map(Distribution::units);
    let mut arguments = vec![system.as_str()];
    arguments.extend(units.map(|it| &**it));
    let (task, redactor) = ("read the version of Kubernetes", Redactor::default());
    let run = run_script(
        session,
        task,
        SCRIPT,
        &arguments,
        COMMAND_TIMEOUT,
        &redactor,
    );
    Ok(version_in(&run.await?))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn the_version_is_that_of_the_services_program() {
        let system = tempfile::tempdir().unwrap();
        let units = system.path().join("etc/systemd/system");
        fs::create_dir_all(&units).unwrap();
        let unit = "Environment=PATH=/nix/store/a-k3s-1.34.1+k3s1/bin\n\
                    ExecStart=/nix/store/b-k3s-1.33.5+k3s1/bin/k3s server\n";
        fs::write(units.join("k3s.service"), unit).unwrap();
        let script = SCRIPT.replace("nix-store --query --requisites", "printf '%s\\n'");
        let mut command = Command::new("sh");
        command.args(["-c", &script, "sh"]).arg(system.path());
        let output = command.args(["kubelet", "k3s"]).output().unwrap();
        let closure = String::from_utf8_lossy(&output.stdout);
        assert_eq!(version_in(&closure).as_deref(), Some("1.33.5"));
    }
}
