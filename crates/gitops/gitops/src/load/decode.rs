//! Findings about files that cannot be read as text. kustomize reads only UTF-8, and UTF-16 with a byte order mark.

use crate::catalogue::LOD001;
use crate::finding::Finding;
use crate::source::{FileId, Location};

use super::Unread;

/// The tool that has encrypted a whole file, by the header that it writes.
pub(crate) fn encrypted_with(bytes: &[u8]) -> Option<&'static str> {
    const HEADERS: [(&str, &str); 5] = [
        ("\0GITCRYPT", "git-crypt"),
        ("# STRONGBOX ENCRYPTED RESOURCE", "strongbox"),
        ("-----BEGIN AGE ENCRYPTED FILE-----", "age"),
        ("age-encryption.org/v1\n", "age"),
        ("U2FsdGVkX1", "transcrypt or OpenSSL"),
    ];
    let mut headers = HEADERS.into_iter();
    let found = headers.find(|(header, _)| bytes.starts_with(header.as_bytes()));
    found.map(|(_, tool)| tool)
}

/// kustomize splits files at the bytes of `\n---`, which UTF-16 does not have.
pub(super) fn lost_document(at: Location) -> Finding {
    Finding::new(
        &LOD001,
        at,
        "the file is encoded in UTF-16, and has several documents",
    )
    .consequence("kustomize reads the first one, and silently drops the others")
}

pub(super) fn not_text(at: Location) -> Finding {
    Finding::new(&LOD001, at, "the text here is not valid UTF-8")
}

pub(super) fn unread(file: FileId, reason: &Unread) -> Finding {
    let finding = Finding::new(&LOD001, Location::start_of(file), reason.to_string());
    match reason {
        Unread::LeadsOutside => finding.fix("replace the link with the file it leads to"),
        Unread::DanglingLink(_) => finding.fix("remove the link, or point it at a file"),
        Unread::TooLarge { .. } => finding.fix("split the file, or list it under `ignore`"),
        Unread::Missing => finding.fix("add the file"),
        Unread::Failed(_) => finding.fix("make the file readable"),
    }
}
