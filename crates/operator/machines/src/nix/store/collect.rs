//! Deletes unused paths from the store.

use std::collections::HashSet;

use nico_evaluation::Environment;
use nico_process::ProgramError;

use super::ledger::{Records, creation_time};
use super::{CollectError, Store, run};

/// The number of paths on one command line, which stays well below the kernel's limit of 2 MB.
const PATHS_PER_COMMAND: usize = 8000;

/// A collection ends after Nix has refused this many deletions.
const MAX_REFUSALS: usize = 100;

const CLOSURE: &[&str] = &["--requisites"];

impl Store {
    pub(super) async fn collect_all(&self) -> Result<(), CollectError> {
        let mut command = self.command("nix-store");
        command.arg("--gc");
        let summary = run(command).await?;
        tracing::info!(summary = summary.trim(), "collected the Nix store");
        Ok(())
    }

    pub(super) async fn collect_own(&self) -> Result<(), CollectError> {
        let mut records = self.ledger.read()?;
        self.expand(&mut records).await?;
        if !records.own.is_empty() {
            let garbage = self.garbage(&records).await?;
            let deleted = self.delete(garbage).await?;
            tracing::info!(deleted, "deleted unused paths from the Nix store");
            self.drop_missing(&mut records).await;
        }
        Ok(self.ledger.replace(&records)?)
    }

    /// Adds the paths that were created in the recorded periods to the operator's own paths.
    async fn expand(&self, records: &mut Records) -> Result<(), ProgramError> {
        let written: Vec<String> = records.written.iter().cloned().collect();
        let invalid = self.list(&["--check-validity", "--print-invalid"], &written);
        let invalid: HashSet<String> = invalid.await?.into_iter().collect();
        let valid = Vec::from_iter(written.into_iter().filter(|it| !invalid.contains(it)));
        self.drop_missing(records).await;
        for path in self
            .query(&["--requisites", "--include-outputs"], &valid)
            .await?
        {
            let created = creation_time(&self.real(&path).await);
            let is_own = |time: &_| records.periods.iter().any(|it| it.contains(time));
            if let Some(created) = created.filter(is_own) {
                records.own.insert(path, created);
            }
        }
        Ok(())
    }

    async fn drop_missing(&self, records: &mut Records) {
        let root = self.real("").await;
        (records.own)
            .retain(|path, created| creation_time(&root.join(&path[1..])) == Some(*created));
    }

    /// Returns the operator's paths that have no root and that no other path refers to, in an order
    /// in which they can be deleted.
    async fn garbage(&self, records: &Records) -> Result<Vec<String>, ProgramError> {
        let mut command = self.command("nix-store");
        command.args(["--gc", "--print-dead"]);
        let dead = run(command).await?;
        let dead = dead.lines().filter(|it| records.own.contains_key(*it));
        let dead: Vec<String> = dead.map(str::to_owned).collect();
        let mut garbage: HashSet<String> = dead.iter().cloned().collect();

        // A user's path without a root stays in the store, and so must its closure.
        let mut foreign = self.query(&["--referrers-closure"], &dead).await?;
        foreign.retain(|it| !garbage.contains(it));
        for path in self.query(CLOSURE, &foreign).await? {
            garbage.remove(&path);
        }

        // Nix lists dependencies first. It refuses to delete a path before those that refer to it,
        // and a derivation before its outputs.
        let mut ordered = self.query(CLOSURE, &dead).await?;
        ordered.retain(|it| garbage.contains(it));
        ordered.reverse();
        let derivations = ordered.iter().filter(|it| it.ends_with(".drv"));
        let derivations: Vec<String> = derivations.cloned().collect();
        let last: HashSet<String> = self
            .query(CLOSURE, &derivations)
            .await?
            .into_iter()
            .collect();
        ordered.sort_by_key(|it| last.contains(it));
        Ok(ordered)
    }

    /// Deletes paths and returns their number. Nix stops at the first path that has come into use in
    /// the meantime, so a refused batch is halved until that path is found and can be skipped.
    pub(super) async fn delete(&self, mut garbage: Vec<String>) -> Result<usize, ProgramError> {
        let (mut deleted, mut refusals, mut batch) = (0, 0, PATHS_PER_COMMAND);
        while !garbage.is_empty() {
            let size = batch.min(garbage.len());
            let mut command = self.command("nix-store");
            // `--print-dead` has already honored these settings. Turn them off so that they cannot
            // block a deletion.
            command.args(["--option", "keep-outputs", "false"]);
            command.args(["--option", "keep-derivations", "false"]);
            command.arg("--delete").args(&garbage[..size]);
            let Err(error) = run(command).await else {
                garbage.drain(..size);
                deleted += size;
                batch = (batch * 2).min(PATHS_PER_COMMAND);
                continue;
            };
            refusals += 1;
            if refusals == MAX_REFUSALS {
                return Err(error);
            }
            batch = (size / 2).max(1);
            if size == 1 {
                tracing::debug!(%error, "cannot delete a store path");
                let refused = [garbage.remove(0)];
                let needed = self.query(CLOSURE, &refused).await.unwrap_or_default();
                let needed: HashSet<String> = needed.into_iter().collect();
                garbage.retain(|it| !needed.contains(it));
            }
        }
        Ok(deleted)
    }

    async fn query(&self, options: &[&str], paths: &[String]) -> Result<Vec<String>, ProgramError> {
        self.list(&[&["--query"], options].concat(), paths).await
    }

    /// Runs `nix-store` for any number of paths, and returns the lines of its output without repetitions.
    async fn list(&self, options: &[&str], paths: &[String]) -> Result<Vec<String>, ProgramError> {
        let (mut lines, mut seen) = (Vec::new(), HashSet::new());
        for chunk in paths.chunks(PATHS_PER_COMMAND) {
            let mut command = self.command("nix-store");
            command.args(options).args(chunk);
            let stdout = run(command).await?;
            let new = stdout.lines().filter(|it| seen.insert((*it).to_owned()));
            lines.extend(new.map(str::to_owned));
        }
        Ok(lines)
    }
}
