//! The status of one file, from the template's output, the file and the record. Pure.

use super::record::Entry;

/// The relation of a file to what the template gives for it now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// It is what the template gives. An encrypted file has that content, for the same recipients.
    Same,
    /// It is not there, and will be written.
    New,
    /// It is untouched since it was written, and will be replaced.
    Outdated,
    /// A person changed it, or there is no record of it, and the output is new. This needs a decision.
    Edited,
    /// A person changed it, and the output is that of last time. It stays, with no question.
    Kept,
    /// It was rendered last time, and is no more. It stays, as with makejinja, and is named this once.
    NoLongerRendered,
}

/// The result of a comparison of contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    Equal,
    /// The content is equal, but lies in plain text where it should be encrypted.
    Unencrypted,
    Different,
}

/// For a file that is there. `is_untouched`: it has a digest that the record has as written.
pub(super) fn decide(
    likeness: Likeness,
    is_untouched: bool,
    output: Option<&str>,
    entry: &Entry,
) -> Status {
    match likeness {
        Likeness::Equal => Status::Same,
        Likeness::Unencrypted => Status::Outdated,
        Likeness::Different if is_untouched => Status::Outdated,
        Likeness::Different if output.is_some() && output == entry.output.as_deref() => {
            Status::Kept
        }
        Likeness::Different => Status::Edited,
    }
}
