//! Encryption of YAML for age recipients.

use nico_yaml::{Node, Style, Value};
use zeroize::Zeroizing;

use crate::cipher::{self, Cipher, Mac};
use crate::error::Error;
use crate::metadata::{self, AgeKey, Selection};
use crate::recipient::Recipient;
use crate::{comments, identity};

/// The documents of a text, if SOPS would encrypt it.
pub(crate) fn read(text: &str, file: &str) -> Result<Vec<Node>, Error> {
    let mut documents = nico_yaml::read(text, file, 1)?;
    if documents.is_empty() {
        return Err(failed(file, "it is empty"));
    }
    for document in &mut documents {
        if !document.is_map() {
            let problem = "only a mapping can be encrypted: `field: value`";
            return Err(Error::at(document, problem));
        }
        if let Some(sops) = document.get("sops") {
            let problem = "the field `sops` is reserved for encrypted files; decrypt the file, or rename \
                 the field";
            return Err(Error::at(sops, problem));
        }
        let mut mistake = None;
        document.visit(&mut |node| {
            let (plain, kind) = cipher::to_plain(node);
            if kind == "int" && plain.parse::<i64>().is_err() {
                mistake = Some(Error::at(
                    node,
                    "SOPS does not support numbers this large; quote the value",
                ));
            }
        });
        mistake.map_or(Ok(()), Err)?;
    }
    Ok(documents)
}

/// The encrypted file. `indent` is the number of spaces for each level.
pub(crate) fn encrypt(
    text: &str,
    file: &str,
    recipients: &[(&str, Recipient)],
    selection: &Selection,
    indent: usize,
) -> Result<String, Error> {
    let mut documents = read(text, file)?;
    comments::insert(&mut documents, text, selection);
    let key = Zeroizing::new(rand::random::<[u8; 32]>());
    let mut age = Vec::new();
    for (name, recipient) in recipients {
        let encrypted = age::encrypt_and_armor(recipient, &*key);
        age.push(AgeKey {
            recipient: (*name).to_owned(),
            encrypted: encrypted.map_err(|error| failed(file, &error.to_string()))?,
        });
    }
    let mut walk = Walk {
        cipher: Cipher::new(&key),
        selection,
        path: Vec::new(),
        mac: Mac::new(selection.mac_only_encrypted),
    };
    let now = identity::now();
    let mac = (documents.iter_mut().try_for_each(|root| walk.visit(root)))
        .and_then(|()| walk.cipher.seal(&walk.mac.finish(), "str", &now))
        .ok_or_else(|| failed(file, "a value is too long"))?;
    let sops = metadata::write(&age, &now, &mac, selection);
    let written = documents.iter_mut().map(|document| {
        *document.entry("sops") = sops.clone();
        nico_yaml::write_indented(document, indent)
    });
    Ok(written.collect::<Vec<_>>().join("---\n"))
}

pub(crate) fn failed(file: &str, problem: &str) -> Error {
    Error::Encrypt {
        file: file.to_owned(),
        problem: problem.to_owned(),
    }
}

struct Walk<'a> {
    cipher: Cipher,
    selection: &'a Selection,
    /// The keys above the current value.
    path: Vec<String>,
    mac: Mac,
}

impl Walk<'_> {
    fn visit(&mut self, node: &mut Node) -> Option<()> {
        match &mut node.value {
            Value::Null => {}
            Value::List(items) => {
                for item in items {
                    self.visit(item)?;
                    if cipher::is_comment(item) {
                        item.style = Style::Other;
                    }
                }
            }
            Value::Map(fields) => {
                for (key, value) in fields {
                    let depth = self.path.len();
                    if value.style != Style::Comment {
                        self.path.push(key.clone());
                    }
                    self.visit(value)?;
                    self.path.truncate(depth);
                }
            }
            _ => self.scalar(node)?,
        }
        Some(())
    }

    fn scalar(&mut self, node: &mut Node) -> Option<()> {
        let is_encrypted = self.selection.encrypts(&self.path);
        let (plain, mut kind) = cipher::to_plain(node);
        if node.style == Style::Comment {
            kind = "comment";
        } else if is_encrypted || !self.selection.mac_only_encrypted {
            self.mac.add(&plain);
        }
        if is_encrypted && !plain.is_empty() {
            let associated = cipher::associated(&self.path);
            node.value = Value::Text(self.cipher.seal(&plain, kind, &associated)?);
        }
        Some(())
    }
}
