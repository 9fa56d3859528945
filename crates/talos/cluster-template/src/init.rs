//! Step 1: the keys, the inputs and, in an empty folder, the starter. Only what is missing is made.

use std::path::{Path, PathBuf};

use nico_sops::{Identity, KeyKind, Keys};
use russh::keys::ssh_key::LineEnding;
use russh::keys::{Algorithm, PrivateKey};

use crate::error::Error;
use crate::folder::{Folder, PARTIAL};
use crate::generation::{AGE_KEY, Generation, TUNNEL};
use crate::survey::{State, survey};
use crate::{ignore, starter};

const GITIGNORE: &str = ".gitignore";

/// The Secret into which the template renders the token of the webhook.
const WEBHOOK_SECRET: &str = "kubernetes/apps/flux-system/flux-instance/app/secret.sops.yaml";

/// The outcome of [`init`]. Paths are from the root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Initialised {
    /// The files that were made now.
    pub created: Vec<PathBuf>,
    /// True if lines were added to a `.gitignore` that was there.
    pub extended_gitignore: bool,
    /// The inputs that are still the sample. A person must fill them in before the next step.
    pub needs_editing: Vec<PathBuf>,
}

/// A file to make.
struct Missing {
    name: String,
    content: Vec<u8>,
    is_secret: bool,
}

impl Missing {
    fn new(name: &str, content: impl Into<Vec<u8>>, is_secret: bool) -> Self {
        let (name, content) = (name.to_owned(), content.into());
        Self {
            name,
            content,
            is_secret,
        }
    }
}

/// Makes what is missing in a folder, and the folder itself. Where the template is put away, it does nothing.
///
/// It replaces no file; `.gitignore` alone may get more lines. Secrets have mode 0600, and are ignored by Git
/// before they exist. After a kill, the next call goes on.
///
/// Fails before it writes if the age key is missing although there are encrypted files.
pub fn init(root: &Path) -> Result<Initialised, Error> {
    let state = survey(root)?;
    let generation = match state {
        State::PutAway => return Ok(Initialised::default()),
        State::Empty => Generation::Starter,
        State::Template(generation) => generation,
    };
    let folder = Folder::new(root);
    let writer = folder.lock()?;
    let mut missing = keys(&folder, generation)?;
    let mut outcome = Initialised::default();
    for input in generation.inputs() {
        let sample = sample(&folder, generation, input)?;
        let text = folder.text(input)?;
        if text.is_none() || text == sample {
            outcome.needs_editing.push(input.into());
        }
        if !folder.has(input) {
            let lost = || {
                Error::Refused(format!(
                    "{input} and its sample file are both missing; restore one of them"
                ))
            };
            missing.push(Missing::new(
                input,
                sample.ok_or_else(lost)?,
                generation != Generation::Starter,
            ));
        }
    }
    if state == State::Empty {
        let files = starter::FILES.iter().filter(|(name, _)| !folder.has(name));
        missing.extend(files.map(|(name, text)| Missing::new(name, *text, false)));
    }

    let present = folder.bytes(GITIGNORE)?;
    let mut ignored = present.clone().unwrap_or_default();
    if present.is_none() && generation == Generation::Starter {
        ignored = starter::IGNORED.into();
    }
    let addition = ignore::addition(&String::from_utf8_lossy(&ignored), &to_ignore(generation));
    ignored.extend(addition.bytes());
    if present.as_ref() != Some(&ignored) {
        writer.write(GITIGNORE, &ignored, None)?;
        outcome.extended_gitignore = present.is_some();
        outcome
            .created
            .extend(present.is_none().then(|| GITIGNORE.into()));
    }
    for file in missing {
        writer.write(&file.name, &file.content, file.is_secret.then_some(0o600))?;
        outcome.created.push(file.name.into());
    }
    Ok(outcome)
}

fn to_ignore(generation: Generation) -> Vec<String> {
    if generation == Generation::Starter {
        let lines = starter::IGNORED
            .lines()
            .filter(|line| !line.starts_with('#'));
        return lines.map(str::to_owned).collect();
    }
    // The input with the token of Cloudflare is the first.
    let names = [
        AGE_KEY,
        generation.deploy_key(),
        generation.webhook_token(),
        generation.inputs()[0],
        TUNNEL,
    ];
    let mut lines: Vec<_> = names.iter().map(|name| format!("/{name}")).collect();
    lines.push(format!("/{PARTIAL}"));
    lines
}

fn sample(folder: &Folder, generation: Generation, input: &str) -> Result<Option<String>, Error> {
    match generation {
        Generation::Starter => Ok(Some(starter::SAMPLE.to_owned())),
        _ => folder.text(&input.replace('.', ".sample.")),
    }
}

fn keys(folder: &Folder, generation: Generation) -> Result<Vec<Missing>, Error> {
    let mut missing = Vec::new();
    if !folder.has(AGE_KEY) {
        refuse_encrypted(folder)?;
        // A template that knows post-quantum keys makes one, and brings a Flux that reads it.
        let plugin = folder.text(&generation.plugin())?.unwrap_or_default();
        let kind = if plugin.contains("PQ-") {
            KeyKind::PostQuantum
        } else {
            KeyKind::Classic
        };
        missing.push(Missing::new(
            AGE_KEY,
            Identity::generate(kind).to_text(),
            true,
        ));
    }
    missing.extend(deploy_key(folder, generation.deploy_key())?);
    if !folder.has(generation.webhook_token()) {
        let token = in_use(folder, WEBHOOK_SECRET, "token")?;
        let token = token.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
        missing.push(Missing::new(generation.webhook_token(), token + "\n", true));
    }
    Ok(missing)
}

/// A value of a Secret that was rendered before. A fresh clone gets that: a new one would lock Flux out.
fn in_use(folder: &Folder, file: &str, key: &str) -> Result<Option<String>, Error> {
    let Some(text) = folder.text(file)? else {
        return Ok(None);
    };
    let documents = nico_sops::decrypt(&text, file, &Keys::for_repository(folder.path("")));
    let documents = documents.map_err(|error| Error::Refused(error.to_string()))?;
    let mut documents = documents.iter().flatten();
    Ok(documents.find_map(|it| Some(it["stringData"][key].as_str()?.trim().to_owned())))
}

fn refuse_encrypted(folder: &Folder) -> Result<(), Error> {
    for top in ["bootstrap", "kubernetes", "talos"]
        .iter()
        .filter(|top| folder.path(top).is_dir())
    {
        for name in folder.files_below(top)? {
            let name = format!("{top}/{name}");
            let may_be = name.contains(".sops.") || name.ends_with(".yaml");
            if may_be
                && String::from_utf8_lossy(&folder.bytes(&name)?.unwrap_or_default())
                    .contains("ENC[AES256_GCM,")
            {
                return Err(Error::Refused(format!(
                    "{AGE_KEY} is missing, but {name} is already encrypted and a new key could \
                     not decrypt it. Copy {AGE_KEY} from the machine where this repository was \
                     set up"
                )));
            }
        }
    }
    Ok(())
}

/// The private key comes first: the public one can be made from it after a kill.
fn deploy_key(folder: &Folder, name: &str) -> Result<Vec<Missing>, Error> {
    let public = format!("{name}.pub");
    let mut missing = Vec::new();
    let unusable = || {
        Error::Refused(format!(
            "{public} is missing; create it with `ssh-keygen -y -f {name} > {public}`"
        ))
    };
    if folder.has(name) && folder.has(&public) {
        return Ok(missing);
    }
    let private = match folder.text(name)? {
        Some(text) => text,
        None => {
            let secret = format!("bootstrap/{}.sops.yaml", name.replace('.', "-"));
            let text = match in_use(folder, &secret, "identity")? {
                Some(text) => text + "\n",
                None if folder.has(&public) => {
                    return Err(Error::Refused(format!(
                        "{public} exists without {name}; copy the private key here, or remove the \
                         public key to generate a new pair"
                    )));
                }
                None => new_deploy_key(),
            };
            missing.push(Missing::new(name, text.as_str(), true));
            text
        }
    };
    if !folder.has(&public) {
        let key = PrivateKey::from_openssh(private).map_err(|_| unusable())?;
        let line = key.public_key().to_openssh().map_err(|_| unusable())?;
        missing.push(Missing::new(&public, line + "\n", false));
    }
    Ok(missing)
}

fn new_deploy_key() -> String {
    let key = PrivateKey::random(&mut rand::rng(), Algorithm::Ed25519);
    let mut key = key.expect("Ed25519 keys can be made");
    key.set_comment("deploy-key");
    let text = key.to_openssh(LineEnding::LF);
    text.expect("Ed25519 keys can be encoded").to_string()
}

#[cfg(test)]
mod tests;
