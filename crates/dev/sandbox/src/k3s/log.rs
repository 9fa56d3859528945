//! Log messages in the form of k3s: a person reads them in the journal, and so does NICO.

use std::fmt::Display;
use std::io::{self, Write};

use jiff::Timestamp;

pub(crate) fn info(message: impl Display) {
    write("info", message);
}

pub(crate) fn warn(message: impl Display) {
    write("warning", message);
}

pub(crate) fn error(message: impl Display) {
    write("error", message);
}

/// The last line of a process that ends with it.
pub(crate) fn fatal(message: impl Display) {
    write("fatal", message);
}

fn write(level: &str, message: impl Display) {
    let time = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ");
    let message = message.to_string();
    line(&format!("time=\"{time}\" level={level} msg={message:?}"));
}

/// What a part says, in its own form.
pub(crate) fn line(text: &str) {
    // Where the journal does not take it, there is nobody to tell.
    let _ = writeln!(io::stderr(), "{text}");
}
