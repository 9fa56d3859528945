//! The names and the checks that `nico init` and an installation share for encrypted disks.

use serde::Deserialize;

/// Shell functions for disks that unlock by themselves. `unlock_problem` prints why the next boot would wait for a passphrase.
pub const FUNCTIONS: &str = include_str!("unlock.sh");

/// The file on an installer into which NICO writes the machine's recovery passphrase.
pub const KEY_FILE: &str = "/run/nico-disk-key";

/// The key of the recovery passphrase in its Secret.
pub const SECRET_KEY: &str = "passphrase";

/// The name of the Secret with a machine's recovery passphrase.
pub fn secret_name(machine: &str) -> String {
    format!("{machine}-disk-key")
}

/// A script that prints why the next boot would wait for a passphrase, or nothing.
pub fn test_script() -> String {
    format!("PATH=$PATH:/run/current-system/sw/bin:/usr/sbin\n{FUNCTIONS}\nunlock_problem\n")
}

/// A shell command that prints the response to a URL, which is a word for the shell. Another distribution may lack either program.
pub fn fetch(url: &str) -> String {
    format!(
        "{{ curl -sfg --noproxy '*' -m 10 {url} || wget -qO - -T 10 -t 1 {url}; }} </dev/null 2>/dev/null"
    )
}

/// A Tang server.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Tang {
    /// Its URL, without a trailing slash.
    pub url: String,
    /// The thumbprint of its signing key.
    pub thp: String,
}
