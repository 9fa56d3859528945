//! Decryption of YAML and JSON files that SOPS encrypted, in memory.
//!
//! Files for age keys, classic or post-quantum, are decrypted here, and their MAC is verified. For KMS, PGP, Vault,
//! SSH keys, age plugins, key groups that must be combined, and encryption by comments, the program `sops` is run;
//! it gets the file on its standard input.

mod keys;
mod metadata;
mod program;
mod values;

use crate::error::Error;
use crate::yaml::{self, Yaml};

pub use keys::Keys;
pub(crate) use keys::short;
pub(crate) use metadata::Metadata;

/// The content of an encrypted file.
pub(crate) struct Decrypted {
    /// Its documents, without the field `sops`.
    pub(crate) documents: Vec<Yaml>,
    /// The strings and numbers in them that were encrypted.
    pub(crate) secrets: Vec<String>,
}

/// The documents of a file, decrypted; none if SOPS has not encrypted it. `file` is its name in messages.
///
/// # Errors
/// If no key fits, or if the file was changed after it was encrypted.
pub fn decrypt(
    text: &str,
    file: &str,
    keys: &Keys,
) -> Result<Option<Vec<serde_json::Value>>, Error> {
    let decrypted = open(text, file, keys)?;
    Ok(decrypted.map(|decrypted| decrypted.documents.iter().map(Yaml::to_json).collect()))
}

/// As [`decrypt`], with lines.
pub(crate) fn open(text: &str, file: &str, keys: &Keys) -> Result<Option<Decrypted>, Error> {
    if !text.contains(values::PREFIX) {
        return Ok(None);
    }
    let failed = |problem: String| Error::Encrypted {
        file: file.to_owned(),
        problem,
    };
    let mut documents = yaml::parse(text, file)?;
    let Some(metadata) = Metadata::of(&documents)? else {
        // An encrypted Secret may be quoted in a manifest; a value that is encrypted itself is of no use.
        return if documents.iter().any(|root| root.any(&values::is_encrypted)) {
            let problem =
                "it has encrypted values, but no field `sops` with their key; restore the file";
            Err(failed(problem.to_owned()))
        } else {
            Ok(None)
        };
    };
    for document in &mut documents {
        document.remove("sops");
    }
    let mut reasons = Vec::new();
    if let Some(feature) = metadata.beyond_us {
        reasons.push(format!("it uses {feature}"));
    } else if !metadata.age.is_empty() {
        match keys.data_key(&metadata.age) {
            Ok(key) => {
                let secrets = values::decrypt(&mut documents, &metadata, &key).map_err(failed)?;
                return Ok(Some(Decrypted { documents, secrets }));
            }
            Err(reason) if metadata.others.is_empty() => return Err(failed(reason)),
            Err(reason) => reasons.push(reason),
        }
    }
    if !metadata.others.is_empty() {
        reasons.push(format!("it has keys of {}", metadata.others.join(", ")));
    }
    if reasons.is_empty() {
        return Err(failed(
            "its field `sops` names no key; restore the file".to_owned(),
        ));
    }
    let secrets = program::decrypt(&mut documents, text, keys)
        .map_err(|problem| failed(format!("{}; {problem}", reasons.join("; "))))?;
    Ok(Some(Decrypted { documents, secrets }))
}
