//! Copies closures to a host from its binary caches, as a compressed stream, or with `nix copy` over OpenSSH.

use std::collections::HashSet;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures::future::OptionFuture;
use nico_api::names::StorePath;
use nico_process::{Redactor, printable_line};
use nico_ssh::{Output, Session, quote};

use super::destination::{ALIAS, Destination};
use super::error::NixError;
use super::host::{self, Assessment, HostError};
use super::local::{Nix, ProgressSender, StepProgress, acquire};
use super::packs::{self, SizedPath};
use super::transfer::{self, Sizes};
use crate::metrics::configurations::BuildType;

const SCRIPT: &str = include_str!("copy.sh");

/// Timeout for listing store paths.
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

/// A smaller difference is sent without asking a binary cache.
const MIN_CACHED_BYTES: u64 = 2_000_000;

/// `nix-store --import` holds each path in memory, so larger ones go through `nix copy`.
const MAX_PACKED_BYTES: u64 = 128 << 20;

/// The part of a closure that a host lacks, and its means to get it.
#[derive(Default)]
struct Survey {
    /// Each path comes after those that it refers to.
    missing: Vec<SizedPath>,
    /// The size of those paths, without the parts that an interrupted copy has left.
    missing_bytes: Option<u64>,
    has_zstd: bool,
    /// The host names of the binary caches, whose URLs may contain credentials.
    caches: String,
}

/// The copy of one system to one host.
pub(crate) struct Shipment<'a> {
    nix: &'a Nix,
    system: &'a StorePath,
    /// The paths that the host may lack, one a line.
    candidates: String,
    /// A system that the host is expected to have. Among the candidates, it stands for its whole closure.
    base: Option<String>,
    survey: Survey,
    session: &'a Session,
    progress: &'a ProgressSender,
}

impl Shipment<'_> {
    fn command(&self, verb: &str) -> String {
        format!(
            "sh -c {} nio {verb} {}",
            quote(SCRIPT),
            quote(self.system.as_str())
        )
    }

    /// Runs the script for the missing paths.
    async fn run(&self, verb: &str, timeout: Duration) -> Option<Output> {
        let input = String::from_iter(self.survey.missing.iter().map(|it| format!("{}\n", it.0)));
        self.session
            .run_as_root(&self.command(verb), input.as_bytes(), timeout)
            .await
            .ok()
    }

    /// Assesses the host, finds out what it lacks, and protects the system from its garbage collector until the next one is copied
    /// or built.
    pub(crate) async fn assess(&mut self, reads_boot: bool) -> Result<Assessment, HostError> {
        loop {
            let arguments = ["survey", self.system.as_str(), &self.candidates];
            let assessment = host::assess(self.session, reads_boot, (SCRIPT, &arguments)).await?;
            if self
                .base
                .take_if(|it| assessment.survey.contains(&*it))
                .is_none()
            {
                self.survey = self.parse(&assessment.survey).await.unwrap_or_default();
                return Ok(assessment);
            }
            self.candidates = self.nix.closure(self.system.as_str()).await;
        }
    }

    async fn parse(&self, output: &str) -> Option<Survey> {
        if self.candidates.is_empty() || output.lines().next_back() != Some("complete") {
            return None;
        }
        let listed = HashSet::<_>::from_iter(output.lines().filter_map(|it| it.split(' ').next()));
        let missing = self
            .nix
            .sized(
                self.candidates
                    .lines()
                    .filter(|it| listed.contains(it))
                    .collect(),
            )
            .await?;
        let urls = output
            .lines()
            .filter_map(|it| it.strip_prefix("caches "))
            .flat_map(str::split_whitespace);
        let hosts = urls.filter_map(|it| {
            let url = url::Url::parse(it).ok().filter(url::Url::has_host)?;
            Some(url[url::Position::BeforeHost..url::Position::AfterPort].to_owned())
        });
        Some(Survey {
            missing_bytes: Some(
                transfer::count_missing(&Sizes::from_iter(missing.clone()), output).1,
            ),
            missing,
            has_zstd: output.lines().any(|it| it == "has zstd"),
            caches: printable_line(&Vec::from_iter(hosts).join(", ")),
        })
    }

    /// The number of bytes that the host lacks, or `None` if that cannot be measured.
    pub(crate) fn missing_bytes(&self) -> Option<u64> {
        self.survey.missing_bytes
    }

    async fn measured<T>(&self, work: impl Future<Output = T>) -> T {
        let sizes = Sizes::from_iter(self.survey.missing.clone());
        let list_missing = || async { stdout(&self.run("missing", QUERY_TIMEOUT).await?) };
        tokio::select! {
            result = work => result,
            never = transfer::measure(&sizes, list_missing, self.progress) => match never {},
        }
    }

    /// Lets the host download what its caches have. Returns a warning if they do not respond.
    async fn substitute(&self) -> Option<String> {
        let (survey, timeout) = (&self.survey, self.nix.settings.copy_timeout);
        let caches = format!(
            "the host's binary caches ({})",
            if survey.caches.is_empty() {
                "Nix's default"
            } else {
                &survey.caches
            }
        );
        self.progress.send_replace(Some(StepProgress {
            text: format!("asking {caches}, for at most 30 s"),
            percent: None,
        }));
        let answer = self.run("ask", timeout).await?;
        self.progress.send_replace(None);
        if answer.success() {
            self.measured(self.run("substitute", timeout)).await;
        }
        matches!(answer.status, 124 | 137).then(|| {
            format!("{caches} did not respond within 30 s; NIO_SUBSTITUTE=false skips them")
        })
    }

    /// Returns whether the paths have arrived.
    async fn send(&self, paths: &[SizedPath]) -> bool {
        if paths.is_empty() {
            return true;
        }
        let started = Instant::now();
        let Ok(frames) = self.nix.pack(paths).await else {
            return false;
        };
        let (_permit, command) = (acquire(&self.nix.copies).await, self.command("import"));
        let import = self.session.stream_as_root(
            &command,
            packs::stream(&frames),
            tokio::io::sink(),
            self.nix.settings.copy_timeout,
        );
        let has_arrived = self.measured(import).await.is_ok_and(|it| it.success());
        self.nix
            .metrics
            .built(BuildType::Copy, has_arrived, started.elapsed());
        has_arrived
    }

    /// Copies the paths that the host lacks. Returns a warning.
    ///
    /// `nix copy` takes over whatever fails, and reports the error. Only then is `destination` awaited.
    ///
    /// # Errors
    /// [`NixError::Copy`], [`NixError::Session`].
    pub(crate) async fn copy<E: From<NixError>>(
        mut self,
        destination: impl Future<Output = Result<Destination, E>>,
        redactor: &Redactor,
    ) -> Result<Option<String>, E> {
        let mut warning = None;
        if self.nix.settings.substitute_on_destination
            && self.survey.missing.iter().map(|it| it.1).sum::<u64>() >= MIN_CACHED_BYTES
        {
            warning = self.substitute().await;
            if self.assess(false).await.is_err() {
                self.survey = Survey::default();
            }
        }
        let (nix, system, survey) = (self.nix, self.system, &self.survey);
        let (mut destination, mut prepared) = (pin!(destination), None);
        let mut rest = if survey.has_zstd {
            &survey.missing[..]
        } else {
            &[]
        };
        loop {
            let (small, others) = rest.split_at(
                rest.iter()
                    .position(|it| it.1 > MAX_PACKED_BYTES)
                    .unwrap_or(rest.len()),
            );
            let path = match (
                survey.has_zstd && self.send(small).await,
                others.split_first(),
            ) {
                (true, None) => return Ok(warning),
                (true, Some((large, later))) => {
                    rest = later;
                    large.0.as_str()
                }
                (false, _) => system.as_str(),
            };
            let destination = match &mut prepared {
                Some(it) => it,
                empty => empty.insert(destination.as_mut().await?),
            };
            let _permit = acquire(&nix.copies).await;
            self.measured(nix.copy_as(path, &[], destination, self.session, redactor))
                .await?;
            if path == system.as_str() {
                return Ok(warning);
            }
        }
    }
}

fn stdout(output: &Output) -> Option<String> {
    output
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

impl Nix {
    /// Prepares the copy of a system to a host that probably has the system `base`.
    pub(crate) async fn shipment<'a>(
        &'a self,
        system: &'a StorePath,
        base: Option<&str>,
        session: &'a Session,
        progress: &'a ProgressSender,
    ) -> Shipment<'a> {
        let base = base
            .and_then(|it| it.parse::<StorePath>().ok())
            .map(|it| it.to_string());
        let (mut candidates, old) = tokio::join!(
            self.closure(system.as_str()),
            OptionFuture::from(base.as_deref().map(|it| self.closure(it)))
        );
        if let Some((base, old)) = base.as_deref().zip(old).filter(|_| !candidates.is_empty()) {
            let old = HashSet::<_>::from_iter(old.lines());
            candidates = Vec::from_iter(
                candidates
                    .lines()
                    .filter(|it| !old.contains(it))
                    .chain([base]),
            )
            .join("\n");
        }
        Shipment {
            nix: self,
            system,
            candidates,
            base,
            survey: Survey::default(),
            session,
            progress,
        }
    }

    /// One path a line, or nothing if the path is not in the operator's store.
    async fn closure(&self, path: &str) -> String {
        self.query("--requisites", &[path])
            .await
            .unwrap_or_default()
    }

    async fn sized(&self, paths: Vec<&str>) -> Option<Vec<SizedPath>> {
        let sizes = self.query("--size", &paths).await?;
        let mut sizes = sizes.lines();
        paths
            .into_iter()
            .map(|path| Some((path.to_owned(), sizes.next()?.parse().ok()?)))
            .collect()
    }

    async fn query(&self, option: &str, paths: &[&str]) -> Option<String> {
        let mut command = self.command("nix-store");
        command.args(["--query", option]).args(paths);
        String::from_utf8(
            nico_process::run(command, QUERY_TIMEOUT, &Redactor::default())
                .await
                .ok()?,
        )
        .ok()
    }

    /// Copies a derivation and its build inputs, but not its outputs.
    ///
    /// # Errors
    /// [`NixError::Copy`].
    pub(super) async fn copy_derivation(
        &self,
        derivation: &StorePath,
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let _permit = acquire(&self.copies).await;
        let options = ["--derivation"];
        self.copy_as(
            derivation.as_str(),
            &options,
            destination,
            session,
            redactor,
        )
        .await
    }

    async fn copy_as(
        &self,
        path: &str,
        options: &[&str],
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let program = session.root_program().await;
        let program = program.map_err(|source| NixError::Session {
            host: destination.display_name.clone(),
            source,
        })?;
        let store = match program {
            None => format!("ssh://{ALIAS}"),
            Some(program) => format!("ssh://{ALIAS}?remote-program={program}%20-n%20nix-store"),
        };
        let started = Instant::now();
        let mut command = self.nix(&["copy", "--no-check-sigs"]);
        command.args(options);

        let ssh_options = format!("-F {}", quote(&destination.configuration.to_string_lossy()));
        command
            .env("NIX_SSHOPTS", ssh_options)
            .args(["--to", &store, path]);
        let copied = nico_process::run(command, self.settings.copy_timeout, redactor).await;
        self.metrics
            .built(BuildType::Copy, copied.is_ok(), started.elapsed());
        copied.map(|_| ()).map_err(|source| NixError::Copy {
            path: path.to_owned(),
            host: destination.display_name.clone(),
            source,
        })
    }
}
