//! Runs several scripts in one command, from copies that the host keeps in memory. The guard alone has over 50 kB.

use std::time::Duration;

use nico_process::Redactor;
use nico_ssh::{Session, quote};
use sha2::{Digest, Sha256};

use super::{HostError, run_script};

/// Only root can create it. Each file is named after its content.
const DIRECTORY: &str = "/run/nio-scripts";

const MISSING: &str = "nio: a script is missing";
const SEPARATOR: &str = "nio: next script";

/// A script and its arguments.
pub(super) type Call<'a> = (&'a str, &'a [&'a str]);

/// Returns the output of each call. The first one that fails ends the command.
pub(super) async fn run(
    session: &Session,
    task: &'static str,
    calls: &[Call<'_>],
    timeout: Duration,
    redactor: &Redactor,
) -> Result<Vec<String>, HostError> {
    // The process list and error messages show these.
    let shown = calls.first().map_or(&[][..], |it| it.1);
    let mut stdout = String::new();
    for with_text in [false, true] {
        let program = program(DIRECTORY, calls, with_text);
        stdout = run_script(session, task, &program, shown, timeout, redactor).await?;
        if stdout.lines().next_back() != Some(MISSING) {
            break;
        }
    }
    Ok(stdout
        .split(&format!("\n{SEPARATOR}\n"))
        .map(str::to_owned)
        .collect())
}

/// The braces keep a truncated program from running. One `with_text` also works if the host cannot store anything.
fn program(directory: &str, calls: &[Call<'_>], with_text: bool) -> String {
    let (mut preparation, mut steps) = (String::new(), vec![]);
    for (index, (script, arguments)) in calls.iter().enumerate() {
        let file = format!("{directory}/{}", hex::encode(Sha256::digest(script)));
        let start = if with_text {
            preparation += &format!(
                "text{index}={}\n(umask 077; mkdir -p {directory} && printf %s \"$text{index}\" >{file}.$$ && mv {file}.$$ {file} || \
                 rm -f {file}.$$) 2>/dev/null\n",
                quote(script)
            );
            format!("eval \"$text{index}\"")
        } else {
            preparation += &format!("[ -r {file} ] || {{ echo; echo {MISSING}; exit; }}\n");
            format!(". {file}")
        };
        let arguments = Vec::from_iter(arguments.iter().map(|it| quote(it))).join(" ");
        let step = format!("set -- {arguments}; {start}");
        // The guard's lock names its holder by `$$`, which is wrong in a subshell.
        steps.push(if calls.len() == 1 {
            step
        } else {
            format!("({step})")
        });
    }
    format!(
        "{{\n{preparation}{}\n}} </dev/null\n",
        steps.join(&format!(" && echo && echo {SEPARATOR} && "))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_run_all_or_none_and_need_no_room() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().to_str().unwrap();
        let calls: [Call<'_>; 2] = [
            ("printf '%s' \"$1\"; exit", &["it's $a"]),
            ("printf $#", &[]),
        ];
        let run = |directory, calls, with_text| {
            let output = std::process::Command::new("sh")
                .args(["-c", &program(directory, calls, with_text)])
                .output();
            String::from_utf8(output.unwrap().stdout).unwrap()
        };
        assert_eq!(run(directory, &calls[..1], true), "it's $a");
        assert_eq!(run(directory, &calls, false).trim(), MISSING);
        for (directory, with_text) in [
            ("/dev/null/scripts", true),
            (directory, true),
            (directory, false),
        ] {
            assert_eq!(
                run(directory, &calls, with_text),
                format!("it's $a\n{SEPARATOR}\n0")
            );
        }
    }
}
