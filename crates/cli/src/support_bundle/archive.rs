//! The archive of a support bundle. Everything is redacted on its way in.

use std::io;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use nico_process::Redactor;
use serde_json::Value;

/// The content of one file.
pub(super) enum Content {
    Text(String),
    Data(Value),
}

pub(super) struct Archive {
    tar: tar::Builder<GzEncoder<Vec<u8>>>,
    redactor: Redactor,
    /// A line for each file that could not be collected.
    missing: Vec<String>,
}

impl Archive {
    pub(super) fn new(redactor: Redactor) -> Self {
        Self {
            tar: tar::Builder::new(GzEncoder::new(vec![], Compression::default())),
            redactor,
            missing: vec![],
        }
    }

    pub(super) fn add(&mut self, name: &str, content: anyhow::Result<Content>) -> io::Result<()> {
        let text = match content {
            Ok(Content::Text(text)) => self.redact(&text),
            Ok(Content::Data(mut data)) => {
                self.clean(&mut data);
                format!("{data:#}\n")
            }
            Err(error) => {
                self.missing
                    .push(self.redact(&format!("{name}: {error:#}")));
                return Ok(());
            }
        };
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(Timestamp::now().as_second().unsigned_abs());
        self.tar
            .append_data(&mut header, format!("nico-support/{name}"), text.as_bytes())
    }

    /// Returns the compressed archive, and what it lacks.
    pub(super) fn finish(mut self) -> io::Result<(Vec<u8>, Vec<String>)> {
        if !self.missing.is_empty() {
            self.add(
                "missing.txt",
                Ok(Content::Text(self.missing.join("\n") + "\n")),
            )?;
        }
        Ok((self.tar.into_inner()?.finish()?, self.missing))
    }

    fn redact(&self, text: &str) -> String {
        Vec::from_iter(
            text.split('\n')
                .map(|it| nico_git::without_user_information(&self.redactor.redact_log_line(it))),
        )
        .join("\n")
    }

    /// Also leaves out the fields in which users may have put secrets, and the copies of those.
    fn clean(&self, data: &mut Value) {
        const OMITTED: [&str; 5] = [
            "managedFields",
            "kubectl.kubernetes.io/last-applied-configuration",
            "inline",
            "env",
            "headers",
        ];
        match data {
            Value::String(text) => *text = self.redact(text),
            Value::Array(items) => items.iter_mut().for_each(|it| self.clean(it)),
            Value::Object(fields) => {
                fields.retain(|name, _| !OMITTED.contains(&name.as_str()));
                fields.values_mut().for_each(|it| self.clean(it));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_leave_objects_wherever_users_put_them() {
        let mut redactor = Redactor::default();
        redactor.add("correct\"horse");
        let mut data = json!([{"inline": "a", "gitRepo": "https://token@git.example/a@b", "message": "correct\"horse\nk3s --token a"}]);
        Archive::new(redactor).clean(&mut data);
        assert_eq!(
            data,
            json!([{"gitRepo": "https://git.example/a@b", "message": "[redacted]\nk3s --token [redacted]"}])
        );
    }
}
