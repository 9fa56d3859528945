//! Decryption of a file in memory, and verification of its MAC.

use nico_yaml::{Node, Value};

use crate::cipher::{self, Cipher, Mac};
use crate::error::Error;
use crate::keys::Keys;
use crate::metadata::{Metadata, Selection};
use crate::recipient::Recipients;
use crate::{fields, program};

const CHANGED: &str = "the file was changed without sops, perhaps by a merge; restore it from Git";

/// The content of an encrypted file.
pub struct Decrypted {
    /// Its documents, without the field `sops`. Each value has the line of the encrypted one.
    pub documents: Vec<Node>,
    /// The strings and numbers in them that were encrypted.
    pub secrets: Vec<String>,
}

/// The documents of a file, decrypted, without empty ones; none if SOPS has not encrypted it. `file` is its name
/// in messages.
///
/// # Errors
/// If no key fits, or if the file was changed after it was encrypted.
pub fn decrypt(
    text: &str,
    file: &str,
    keys: &Keys,
) -> Result<Option<Vec<serde_json::Value>>, Error> {
    Ok(open(text, file, keys)?.map(|decrypted| to_json(&decrypted.documents)))
}

/// The documents of a plain text, as [`decrypt`] gives them once it is encrypted.
///
/// # Errors
/// If it is not YAML.
pub fn documents(text: &str, file: &str) -> Result<Vec<serde_json::Value>, Error> {
    Ok(to_json(&nico_yaml::read(text, file, 1)?))
}

/// SOPS makes `{}` of an empty document.
fn to_json(documents: &[Node]) -> Vec<serde_json::Value> {
    let kept = documents.iter();
    let kept = kept.filter(|document| !(document.is_map() && document.is_empty()));
    kept.map(Node::to_json).collect()
}

/// True for YAML or JSON with the field `sops` and its MAC. Whether that is right, only [`decrypt`] finds out.
pub fn is_encrypted(text: &str) -> bool {
    text.contains(cipher::PREFIX)
        && nico_yaml::read(text, "", 1).is_ok_and(|documents| Metadata::find(&documents).is_some())
}

/// The age recipients of a file; none if SOPS has not encrypted it.
///
/// # Errors
/// If it is not YAML, or if its field `sops` is damaged.
pub fn recipients(text: &str, file: &str) -> Result<Option<Recipients>, Error> {
    let metadata = Metadata::of(&nico_yaml::read(text, file, 1)?)?;
    Ok(metadata.map(|metadata| Recipients {
        is_shared: metadata.is_shared,
        age: metadata.age.into_iter().map(|key| key.recipient).collect(),
    }))
}

/// As [`decrypt`], with lines and with the values that were encrypted.
///
/// # Errors
/// Those of [`decrypt`].
pub fn open(text: &str, file: &str, keys: &Keys) -> Result<Option<Decrypted>, Error> {
    if !text.contains(cipher::PREFIX) {
        return Ok(None);
    }
    let failed = |problem: String| Error::Decrypt {
        file: file.to_owned(),
        problem,
    };
    let mut documents = nico_yaml::read(text, file, 1)?;
    let Some(metadata) = Metadata::of(&documents)? else {
        // An encrypted Secret may be quoted in a manifest; a value that is encrypted itself is of no use.
        return if documents.iter().any(|root| root.any(&cipher::is_encrypted)) {
            let problem =
                "it has encrypted values, but no `sops` field with their key; restore the file";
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
                let secrets = in_place(&mut documents, &metadata, &key).map_err(failed)?;
                return Ok(Some(Decrypted { documents, secrets }));
            }
            Err(reason) if metadata.others.is_empty() => return Err(failed(reason)),
            Err(reason) => reasons.push(reason),
        }
    }
    if !metadata.others.is_empty() {
        reasons.push(format!("it has keys for {}", metadata.others.join(", ")));
    }
    if reasons.is_empty() {
        return Err(failed(
            "its `sops` field lists no keys; restore the file".to_owned(),
        ));
    }
    let secrets = program::decrypt(&mut documents, text, keys)
        .map_err(|problem| failed(format!("{}; {problem}", reasons.join("; "))))?;
    Ok(Some(Decrypted { documents, secrets }))
}

/// Decrypts the documents, and returns the strings and numbers that were encrypted.
fn in_place(
    documents: &mut [Node],
    metadata: &Metadata,
    key: &[u8],
) -> Result<Vec<String>, String> {
    let key = key.try_into();
    let mut walk = Walk {
        cipher: Cipher::new(key.map_err(|_| "its data key is not 32 bytes long")?),
        selection: &metadata.selection,
        path: Vec::new(),
        mac: Mac::new(metadata.selection.mac_only_encrypted),
        secrets: Vec::new(),
    };
    for document in documents {
        walk.visit(document)?;
    }
    match walk.cipher.open(&metadata.mac, &metadata.last_modified) {
        Some((expected, _)) if expected == walk.mac.finish() => Ok(walk.secrets),
        _ => Err(format!("its MAC does not match: {CHANGED}")),
    }
}

struct Walk<'a> {
    cipher: Cipher,
    selection: &'a Selection,
    /// The keys above the current value.
    path: Vec<String>,
    mac: Mac,
    secrets: Vec<String>,
}

impl Walk<'_> {
    fn visit(&mut self, node: &mut Node) -> Result<(), String> {
        match &mut node.value {
            Value::Null => {}
            Value::List(items) => {
                items.retain(|item| !cipher::is_comment(item));
                items.iter_mut().try_for_each(|item| self.visit(item))?;
            }
            Value::Map(fields) => {
                for (key, value) in fields {
                    self.path.push(key.clone());
                    self.visit(value)?;
                    self.path.pop();
                }
            }
            _ if self.selection.encrypts(&self.path) => self.decrypt(node)?,
            _ if self.selection.mac_only_encrypted => {}
            _ => self.mac.add(&cipher::to_plain(node).0),
        }
        Ok(())
    }

    fn decrypt(&mut self, node: &mut Node) -> Result<(), String> {
        let text = node.text().unwrap_or_default();
        if text.is_empty() {
            return Ok(());
        }
        let line = fields::line(node);
        if !cipher::is_encrypted(node) {
            return Err(format!(
                "the value on line {line} is not encrypted: {CHANGED}"
            ));
        }
        let opened = self.cipher.open(text, &cipher::associated(&self.path));
        let (plain, kind) = opened.ok_or_else(|| {
            format!("the value on line {line} is corrupt or was moved: {CHANGED}")
        })?;
        let is_boolean = kind == "bool";
        *node = node.with(cipher::from_plain(&plain, kind));
        if is_boolean {
            self.mac.add(&cipher::to_plain(node).0);
        } else {
            self.mac.add(&plain);
            self.secrets.push(plain);
        }
        Ok(())
    }
}
