//! Error messages of child processes.

use std::process::Output;

/// The reason that a failed program gives, without the warnings before it.
pub(crate) fn complaint(output: &Output) -> String {
    const MOST_BYTES: usize = 2000;
    let told = String::from_utf8_lossy(&output.stderr);
    let told = told
        .split_once("Error: ")
        .map_or(&*told, |(_, error)| error);
    match told.trim() {
        "" => format!("it failed with {}", output.status),
        // Whole lines, so that no secret is cut into a part that is not recognized.
        told => {
            let mut bytes = 0;
            let lines = told.lines().take_while(|line| {
                let has_room = bytes < MOST_BYTES;
                bytes += line.len();
                has_room
            });
            lines.collect::<Vec<_>>().join("\n")
        }
    }
}
