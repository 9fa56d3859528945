//! Reads the output of a template, with the lines of the template itself.

use nico_template::Expanded;

use crate::error::Error;
use crate::yaml::{self, Yaml};

/// Parses `text`, which has the lines of the output.
pub(crate) fn parse(output: &Expanded, text: &str, file: &str) -> Result<Vec<Yaml>, Error> {
    let mut documents = yaml::parse(text, file).map_err(|error| located(output, error))?;
    for document in &mut documents {
        document.visit(&mut |node| {
            if let Some(origin) = &mut node.origin {
                origin.line = output.source_of(origin.line);
            }
        });
    }
    Ok(documents)
}

/// Moves an error in the output to its line in the template.
pub(crate) fn located(output: &Expanded, mut error: Error) -> Error {
    if let Error::Invalid { origin, .. } | Error::Unsupported { origin, .. } = &mut error {
        origin.line = output.source_of(origin.line);
    }
    error
}
