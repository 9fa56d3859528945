//! The `tokenFile` of a kubeconfig, read as kubectl reads it.
//!
//! The library puts the whole file into the header, where the end of a line is not allowed. So its
//! content is put there here: without white space around it, and read anew every minute, for tokens
//! end and are replaced.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use http::{HeaderValue, Request, header};
use kube::config::AuthInfo;

/// How long what was read counts.
const PERIOD: Duration = Duration::from_secs(50);

/// A token that a file has. Its clones are one.
#[derive(Clone)]
pub(crate) struct TokenFile {
    path: PathBuf,
    last: Arc<Mutex<Last>>,
}

struct Last {
    header: HeaderValue,
    read_at: Instant,
}

impl TokenFile {
    /// Takes the file out of what a kubeconfig logs in with, if it is that which counts there.
    ///
    /// # Errors
    /// When there is no token in it.
    pub(crate) fn take(login: &mut AuthInfo) -> anyhow::Result<Option<Self>> {
        let has_password = login.username.is_some() && login.password.is_some();
        if has_password || login.token.is_some() || login.auth_provider.is_some() {
            return Ok(None);
        }
        let Some(path) = login.token_file.take().map(PathBuf::from) else {
            return Ok(None);
        };
        // It comes after the file, and would count without it.
        login.exec = None;
        let header = read(&path)?;
        let read_at = Instant::now();
        let last = Arc::new(Mutex::new(Last { header, read_at }));
        Ok(Some(Self { path, last }))
    }

    /// Puts the token into a request.
    pub(crate) fn sign<B>(&self, mut request: Request<B>) -> Request<B> {
        let header = self.header(Instant::now());
        request.headers_mut().insert(header::AUTHORIZATION, header);
        request
    }

    /// A file that is gone, or being written, does not take back what it said before.
    fn header(&self, now: Instant) -> HeaderValue {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if now.saturating_duration_since(last.read_at) >= PERIOD {
            if let Ok(header) = read(&self.path) {
                last.header = header;
            }
            last.read_at = now;
        }
        last.header.clone()
    }
}

fn read(path: &Path) -> anyhow::Result<HeaderValue> {
    let shown = path.display();
    let text = std::fs::read_to_string(path)
        .with_context(|| format!("cannot read the tokenFile {shown} of the kubeconfig"))?;
    let token = text.trim();
    if token.is_empty() {
        bail!("the tokenFile {shown} of the kubeconfig is empty");
    }
    let mut header = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| {
        anyhow::anyhow!(
            "the tokenFile {shown} of the kubeconfig must contain a single line of text"
        )
    })?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(path: &Path) -> AuthInfo {
        AuthInfo {
            token_file: Some(path.display().to_string()),
            ..AuthInfo::default()
        }
    }

    #[test]
    fn white_space_around_a_token_is_none_of_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        let table = [
            ("secret", Some("Bearer secret")),
            ("secret\n", Some("Bearer secret")),
            (" secret\r\n\n", Some("Bearer secret")),
            ("two\nlines", None),
            ("\n", None),
        ];
        for (content, expected) in table {
            std::fs::write(&path, content).unwrap();
            let taken = TokenFile::take(&mut login(&path));
            let header = taken.ok().flatten().map(|file| file.header(Instant::now()));
            let header = header.as_ref().map(|header| header.to_str().unwrap());
            assert_eq!(header, expected, "{content:?}");
        }
        let missing = TokenFile::take(&mut login(Path::new("/nonexistent"))).err();
        let said = format!("{:#}", missing.unwrap());
        assert!(said.contains("tokenFile /nonexistent"), "{said}");
    }

    #[test]
    fn a_file_is_read_anew_and_one_that_is_gone_still_counts() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        std::fs::write(&path, "one\n").unwrap();
        let file = TokenFile::take(&mut login(&path)).unwrap().unwrap();
        let now = Instant::now();
        std::fs::write(&path, "two\n").unwrap();
        assert_eq!(file.header(now), "Bearer one");
        assert_eq!(file.header(now + PERIOD * 2), "Bearer two");
        std::fs::remove_file(&path).unwrap();
        assert_eq!(file.header(now + PERIOD * 4), "Bearer two");
    }

    #[test]
    fn what_counts_more_than_the_file_is_left_alone() {
        let mut login = login(Path::new("/nonexistent"));
        login.token = Some("inline".to_owned().into());
        assert!(TokenFile::take(&mut login).unwrap().is_none());
        assert!(TokenFile::take(&mut AuthInfo::default()).unwrap().is_none());
    }
}
