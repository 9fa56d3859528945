//! Verifies the SSH or OpenPGP signature of a commit with `git verify-commit`.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;

use crate::commit::FetchedCommit;
use crate::error::GitError;

const OPENPGP_HEADER: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";

/// A public key with which commits may be signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SigningKey {
    /// An SSH key in OpenSSH format, without its comment.
    Ssh(String),
    /// One or more ASCII-armored OpenPGP keys.
    OpenPgp(String),
}

/// The reason why a commit's signature is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum SignatureError {
    /// The commit has no signature.
    #[error(
        "it is not signed; sign it with `git commit --amend --gpg-sign`, or push a signed commit on top"
    )]
    Unsigned,
    /// The signature is invalid, or its key is not listed, has expired or was revoked.
    #[error(
        "it has no valid signature from a listed key ({0}); sign it with a listed key, or list the key"
    )]
    Untrusted(String),
    /// `gpg` cannot import a key.
    #[error("gpg cannot import the OpenPGP keys: {0}")]
    Import(String),
    /// A program cannot be run.
    #[error("cannot run {0}; is it installed and in the server's PATH?")]
    Program(&'static str, #[source] io::Error),
    /// The keys cannot be stored for the check.
    #[error("cannot write the public keys to a file")]
    File(#[from] io::Error),
    /// The commit cannot be read.
    #[error(transparent)]
    Git(#[from] GitError),
}

impl SigningKey {
    /// Parses an SSH public key, a line of an `allowed_signers` file without options, or the output of
    /// `gpg --armor --export`. Returns `None` for anything else, including private keys.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        if text.contains("PRIVATE KEY") {
            return None;
        }
        if text.starts_with(OPENPGP_HEADER) {
            return Some(Self::OpenPgp(text.to_owned()));
        }
        let words = Vec::from_iter(text.split_whitespace());
        let mut pairs = words.windows(2).take(2).map(|pair| pair.join(" "));
        let key = pairs.find(|pair| nico_ssh::PublicKey::from_openssh(pair).is_ok());
        key.filter(|_| !text.contains('\n')).map(Self::Ssh)
    }

    /// Returns the key as text that [`Self::parse`] accepts.
    pub fn as_str(&self) -> &str {
        let (Self::Ssh(text) | Self::OpenPgp(text)) = self;
        text
    }
}

impl FetchedCommit {
    /// Checks that one of `keys` has signed the commit.
    ///
    /// # Errors
    /// If none has, or if `ssh-keygen` or `gpg` is needed and cannot be run.
    pub async fn verify(&self, keys: &[SigningKey]) -> Result<(), SignatureError> {
        let object = self
            .run(&["cat-file", "commit", self.id.as_str()], b"")
            .await?;
        let object = String::from_utf8_lossy(&object);
        let mut headers = object.lines().take_while(|line| !line.is_empty());
        let signature = headers.find(|line| line.starts_with("gpgsig"));
        let signature = signature.ok_or(SignatureError::Unsigned)?;
        let (mut signers, mut keyring) = (String::new(), String::new());
        for key in keys {
            match key {
                SigningKey::Ssh(key) => signers += &format!("listed {key}\n"),
                SigningKey::OpenPgp(key) => keyring += &format!("{key}\n"),
            }
        }
        let directory = std::path::absolute(self.directory.path())?;
        let home = directory.join("gnupg");
        DirBuilder::new()
            .mode(0o700)
            .recursive(true)
            .create(&home)?;
        fs::write(home.join("gpg.conf"), "no-autostart\ntrust-model always\n")?;
        fs::write(directory.join("signers"), &signers)?;
        if signature.contains("BEGIN SSH") && !signers.is_empty() {
            // Git would report a missing binary as an invalid signature.
            let output = self.output(self.command("ssh-keygen").arg("-?"), b"").await;
            output.map_err(|error| SignatureError::Program("ssh-keygen", error))?;
        } else if signature.contains("BEGIN PGP") && !keyring.is_empty() {
            let mut import = self.command("gpg");
            import
                .env("GNUPGHOME", &home)
                .args(["--batch", "--quiet", "--import"]);
            let output = self.output(&mut import, keyring.as_bytes()).await;
            let output = output.map_err(|error| SignatureError::Program("gpg", error))?;
            if !output.status.success() {
                return Err(SignatureError::Import(one_line(&output.stderr)));
            }
        } else {
            return Err(SignatureError::Untrusted(
                "no listed key has the signature's format".to_owned(),
            ));
        }
        let mut git = self.command("git");
        git.env("GNUPGHOME", &home)
            .args(["-c", "gpg.ssh.allowedSignersFile=signers"]);
        let output = self
            .output(git.args(["verify-commit", self.id.as_str()]), b"")
            .await;
        let output = output.map_err(GitError::Start)?;
        match output.status.success() {
            true => Ok(()),
            false => Err(SignatureError::Untrusted(one_line(&output.stderr))),
        }
    }
}

fn one_line(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output).replace("gpg:", "");
    Vec::from_iter(text.split_whitespace()).join(" ")
}
