//! The clock of a run, and the record of what happens.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Result, ensure};

pub(super) struct Timeline {
    start: Instant,
    violations: Vec<String>,
}

impl Timeline {
    pub(super) fn start() -> Self {
        Self {
            start: Instant::now(),
            violations: vec![],
        }
    }

    /// The seconds since the start, in which all times of the scenario are given.
    pub(super) fn now(&self) -> u64 {
        self.start.elapsed().as_secs()
    }

    pub(super) fn add(&self, text: &str) {
        nico_e2e::say(&format!(
            "{} {:4} s  {text}",
            jiff::Timestamp::now().strftime("%T"),
            self.now()
        ));
    }

    /// The run continues, because it may find more.
    pub(super) fn violation(&mut self, text: &str) {
        self.add(&format!("VIOLATION: {text}"));
        self.violations.push(format!("at {} s: {text}", self.now()));
    }

    pub(super) fn result(&self) -> Result<()> {
        ensure!(self.violations.is_empty(), "{}", self.violations.join("\n"));
        Ok(())
    }
}

/// Follows a file that grows.
pub(super) struct Tail {
    path: PathBuf,
    offset: u64,
}

impl Tail {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, offset: 0 }
    }

    /// The complete lines that are new since the last call.
    pub(super) fn read(&mut self) -> String {
        let mut text = String::new();
        if let Ok(mut file) = File::open(&self.path) {
            let start = file.seek(SeekFrom::Start(self.offset));
            drop(start.and_then(|_| file.read_to_string(&mut text)));
        }
        text.truncate(text.rfind('\n').map_or(0, |it| it + 1));
        self.offset += text.len() as u64;
        text
    }
}
