//! The age keys of the user, found where SOPS finds them.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::{env, fmt, fs};

use age::armor::ArmoredReader;
use nico_process::{Command, Runner};
use zeroize::Zeroizing;

use crate::identity::Identity;
use crate::metadata::AgeKey;
use crate::recipient::Recipient;

const KEY: &str = "SOPS_AGE_KEY";
const KEY_FILE: &str = "SOPS_AGE_KEY_FILE";
const KEY_COMMAND: &str = "SOPS_AGE_KEY_CMD";

/// The content of an age file.
type Plain = Zeroizing<Vec<u8>>;

/// The keys of one place, or the reason why there are none.
type Found = Result<Zeroizing<String>, String>;

/// The places that have age keys: `SOPS_AGE_KEY`, `SOPS_AGE_KEY_FILE`, `sops/age/keys.txt` in the user's
/// configuration, the repository's `age.key`, and `SOPS_AGE_KEY_CMD`. They are read when a file is encrypted, and
/// the command is run only if no other key fits. The default has no keys.
#[derive(Clone, Default)]
pub struct Keys {
    /// Also the environment of programs.
    variables: BTreeMap<OsString, OsString>,
    /// The repository's own key files, which need not exist.
    files: Vec<PathBuf>,
    /// The output of the command for each recipient: it may ask for a password every time.
    answers: Arc<Mutex<BTreeMap<String, Found>>>,
}

impl Keys {
    /// The keys that the variables of this process lead to.
    pub fn from_environment() -> Self {
        Self {
            variables: env::vars_os().collect(),
            ..Self::default()
        }
    }

    /// The keys of the environment, and the `age.key` in the top folder of a repository, which need not exist.
    pub fn for_repository(root: impl AsRef<Path>) -> Self {
        Self::from_environment().with_folder(root.as_ref())
    }

    /// The keys that these variables lead to. Programs are looked for in their `PATH`.
    pub(crate) fn from_variables(variables: &[(&str, &str)]) -> Self {
        let variables = variables.iter();
        Self {
            variables: variables
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            ..Self::default()
        }
    }

    /// The keys in a text, as `age-keygen` writes it.
    pub fn from_text(text: &str) -> Self {
        Self::from_variables(&[(KEY, text)])
    }

    /// These keys, and the `age.key` in a folder, which need not exist.
    #[must_use]
    pub fn with_folder(mut self, folder: &Path) -> Self {
        let file = folder.join("age.key");
        if !self.files.contains(&file) {
            self.files.push(file);
        }
        self
    }

    /// Decrypts an age file, binary or armored.
    ///
    /// # Errors
    /// If no key fits, or the file is damaged. The message names the places that were tried.
    pub fn open(&self, file: &[u8]) -> Result<Zeroizing<Vec<u8>>, String> {
        let opened = self.first(&[""], &|identities| decrypt(file, identities));
        opened.map_err(|places| format!("no key can decrypt it, or it is corrupt. {places}"))
    }

    /// Decrypts the data key of a file. The error names its recipients and the places that were tried.
    pub(crate) fn data_key(&self, wanted: &[AgeKey]) -> Result<Plain, String> {
        let recipients = Vec::from_iter(wanted.iter().map(|key| key.recipient.as_str()));
        let unwrap = |identities: &[Identity]| {
            let mut keys = wanted.iter();
            keys.find_map(|key| decrypt(key.encrypted.as_bytes(), identities))
        };
        self.first(&recipients, &unwrap).map_err(|places| {
            let recipients = Vec::from_iter(recipients.iter().map(|it| Recipient::shorten(it)));
            format!(
                "no key matches its age recipients {}. {places}",
                recipients.join(", ")
            )
        })
    }

    /// What the keys of the first place decrypt. The command is asked for these recipients.
    fn first(
        &self,
        recipients: &[&str],
        decrypt: &dyn Fn(&[Identity]) -> Option<Plain>,
    ) -> Result<Plain, String> {
        let commands = recipients
            .iter()
            .map(|it| (KEY_COMMAND.to_owned(), self.ask(it)));
        let mut tried = Vec::new();
        for (place, found) in self.places().into_iter().chain(commands) {
            let outcome = match found.and_then(|text| identities(&text)) {
                Ok(identities) => match decrypt(&identities) {
                    Some(plain) => return Ok(plain),
                    None => "no matching key".to_owned(),
                },
                Err(reason) => reason,
            };
            tried.push(format!("{place} ({outcome})"));
        }
        tried.dedup();
        Err(format!(
            "Looked in: {}. Set {KEY_FILE} to the file that contains the key",
            tried.join(", ")
        ))
    }

    /// The program, with the repository's key if the user names no other file.
    pub(crate) fn sops(&self) -> Command {
        let mut command = self.command("sops");
        let own = self.files.iter().find(|file| file.is_file());
        if let (None, Some(own)) = (self.variable(KEY_FILE), own) {
            command.env(KEY_FILE, own);
        }
        command
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().env("PATH", "").envs(&self.variables);
        command
    }

    fn variable(&self, name: &str) -> Option<&OsStr> {
        let value = self.variables.get(OsStr::new(name))?;
        (!value.is_empty()).then_some(value)
    }

    fn places(&self) -> Vec<(String, Found)> {
        let unset = || "not set".to_owned();
        let text = self.variable(KEY).ok_or_else(unset);
        let text = text.map(|text| Zeroizing::new(text.to_string_lossy().into_owned()));
        let mut places = vec![(KEY.to_owned(), text)];
        places.push(match self.variable(KEY_FILE).map(Path::new) {
            // A key in the wrong variable must not be printed.
            Some(path) if path.to_string_lossy().contains("AGE-SECRET-KEY") => (
                KEY_FILE.to_owned(),
                Err(format!("contains a key, not a path; put the key in {KEY}")),
            ),
            Some(path) => (format!("{KEY_FILE}={}", path.display()), read(path)),
            None => (KEY_FILE.to_owned(), Err(unset())),
        });
        let below_home = if cfg!(target_os = "macos") {
            "Library/Application Support"
        } else {
            ".config"
        };
        let configuration = (self.variable("XDG_CONFIG_HOME").map(PathBuf::from))
            .or_else(|| Some(Path::new(self.variable("HOME")?).join(below_home)));
        let users = configuration.map(|folder| folder.join("sops/age/keys.txt"));
        for path in users.iter().chain(&self.files) {
            places.push((path.display().to_string(), read(path)));
        }
        places
    }

    fn ask(&self, recipient: &str) -> Found {
        let line = self.variable(KEY_COMMAND).ok_or("not set")?;
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = answers.entry(recipient.to_owned()).or_insert_with(|| {
            let words = shlex::split(&line.to_string_lossy()).unwrap_or_default();
            let (program, arguments) = words.split_first().ok_or("not a command")?;
            let mut command = self.command(program);
            command.args(arguments).env("SOPS_AGE_RECIPIENT", recipient);
            let output = Runner::foreground()
                .stderr(Stdio::inherit)
                .output_blocking(&mut command);
            let output = output.map_err(|error| format!("cannot be started: {error}"))?;
            if !output.status.success() {
                return Err(format!("failed with {}", output.status));
            }
            text(output.stdout)
        });
        answer.clone()
    }
}

impl fmt::Debug for Keys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Keys").finish_non_exhaustive()
    }
}

fn read(path: &Path) -> Found {
    match fs::read(path) {
        Ok(bytes) => text(bytes),
        Err(error) if error.kind() == ErrorKind::NotFound => Err("missing".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

fn text(bytes: Vec<u8>) -> Found {
    let starts = [&b"age-encryption.org/"[..], b"-----BEGIN AGE"];
    if starts.iter().any(|start| bytes.starts_with(start)) {
        return Err(format!(
            "protected by a passphrase; set {KEY_COMMAND} to `age --decrypt FILE`"
        ));
    }
    let text = nico_yaml::decode(&Zeroizing::new(bytes)).map_err(|it| it.to_string())?;
    Ok(Zeroizing::new(text))
}

fn identities(text: &str) -> Result<Vec<Identity>, String> {
    let identities: Vec<_> = Identity::all(text).collect();
    if identities.is_empty() {
        return Err("no valid AGE-SECRET-KEY-… line".to_owned());
    }
    Ok(identities)
}

pub(crate) fn decrypt(file: &[u8], identities: &[Identity]) -> Option<Plain> {
    let mut plain = Zeroizing::new(Vec::with_capacity(file.len()));
    let file = age::Decryptor::new(ArmoredReader::new(file)).ok()?;
    let mut reader = file.decrypt(identities.iter().map(Identity::as_age)).ok()?;
    reader.read_to_end(&mut plain).ok()?;
    Some(plain)
}
