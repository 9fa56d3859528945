//! Runs the groups that the queue forms.
//!
//! There is no background task. Each group is run by one of the callers that wait for it, with that caller's copy
//! of the flake and its credentials. If that caller is canceled, its process is killed and another one takes over.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nico_process::ProgramError;
use serde_json::Value;
use tokio::sync::{Notify, OnceCell, RwLock, Semaphore};

use crate::cache::{Cache, hash};
use crate::capacity::Capacity;
use crate::error::{Error, parse};
use crate::program::{Environment, Inherited, Limits, Program};
use crate::queue::{Group, Outcome, Queue, Step};
use crate::request::{Entry, Evaluated, Flake, Request};
use crate::{expression, memory};

/// Time after which the inputs of a flake are resolved again. Nix caches unlocked inputs for just as long.
const INPUTS_TTL: Duration = Duration::from_secs(3600);

/// The initial heap of a process that evaluates no system.
const SMALL_HEAP: u64 = 64 << 20;

/// The memory that is assumed to be available if it cannot be measured.
const ASSUMED_MEMORY: u64 = 2 << 30;

/// Settings of an [`Evaluator`].
pub struct Settings {
    /// The maximum number of processes that evaluate systems at once.
    pub cores: usize,
    /// Limits for each process. Without limits, processes run in the foreground and can prompt on the terminal.
    pub limits: Option<Limits>,
    /// The directory in which results are kept across restarts. No other evaluator may use it.
    pub cache: Option<PathBuf>,
    /// Creates commands and receives reports.
    pub environment: Arc<dyn Environment>,
}

/// Evaluates outputs of any number of flakes, which share its cores and memory.
pub struct Evaluator {
    nix: Program,
    cache: Option<Cache>,
    queue: Mutex<Queue>,
    group_ended: Notify,
    flakes: Mutex<HashMap<String, (Instant, Arc<Known>)>>,
    /// Limits the processes that evaluate no system.
    small_processes: Semaphore,
    /// Held for reading while derivations may be in the store without a root.
    unprotected: RwLock<()>,
}

/// The facts about a flake that are computed once.
#[derive(Default)]
struct Known {
    inputs: OnceCell<Inputs>,
    names: OnceCell<BTreeSet<String>>,
}

/// Everything besides the flake's own content on which a pure evaluation depends.
#[derive(Default)]
struct Inputs {
    /// A hash of the Nix version and the content of all inputs, if Nix could resolve them.
    hash: Option<String>,
    /// The store paths of the flake and its inputs.
    sources: Vec<String>,
    /// The name of each input, by its store path.
    names: BTreeMap<String, String>,
}

/// A caller's place in the queue, which is given up on drop.
struct Caller<'a> {
    evaluator: &'a Evaluator,
    key: &'a str,
    output: &'a str,
    group: Option<Group>,
}

impl Caller<'_> {
    fn finish(&mut self, outcome: &Outcome) {
        if let Some(group) = self.group.take() {
            let mut queue = lock(&self.evaluator.queue);
            queue.finish(self.key, &group, outcome, Instant::now());
            self.evaluator.group_ended.notify_waiters();
        }
    }
}

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        self.finish(&Outcome::Canceled);
        lock(&self.evaluator.queue).leave(self.key, self.output);
    }
}

impl Evaluator {
    /// Creates an evaluator.
    pub fn new(settings: Settings) -> Self {
        let limit = settings.limits.map_or(u64::MAX, |it| it.memory);
        Self {
            nix: Program::new(settings.environment, settings.limits),
            cache: settings.cache.map(Cache::open),
            queue: Mutex::new(Queue::new(Capacity::new(settings.cores, limit))),
            group_ended: Notify::new(),
            flakes: Mutex::default(),
            small_processes: Semaphore::new(settings.cores.max(1)),
            unprotected: RwLock::default(),
        }
    }

    /// Creates an evaluator for a command that a user runs. It uses all cores, the user's environment and the
    /// terminal, and keeps nothing on disk.
    pub fn interactive() -> Self {
        Self::new(Settings {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            limits: None,
            cache: None,
            environment: Arc::new(Inherited),
        })
    }

    /// Lists the names in `nixosConfigurations` without evaluating the systems.
    ///
    /// # Errors
    /// If the flake does not evaluate.
    pub async fn outputs(&self, flake: &Flake<'_>) -> Result<BTreeSet<String>, Error> {
        let list = async || {
            let _permit = self.small_processes.acquire().await;
            let function = "all: builtins.toJSON (builtins.attrNames all)";
            let _writing = self.nix.writing();
            parse(&self.apply(flake, function, SMALL_HEAP).await?)
        };
        self.known(flake).names.get_or_try_init(list).await.cloned()
    }

    /// Returns the name of each direct and indirect input, by its store path. Only an input that an evaluation has needed
    /// is certain to be in the store.
    ///
    /// # Errors
    /// If Nix cannot be run.
    pub async fn inputs(&self, flake: &Flake<'_>) -> Result<BTreeMap<String, String>, Error> {
        let known = self.known(flake);
        let inputs = known.inputs.get_or_try_init(|| self.resolve(flake)).await?;
        Ok(inputs.names.clone())
    }

    /// Evaluates one output, together with others that are requested at the same time. Dropping the future cancels
    /// only this request.
    ///
    /// # Errors
    /// If this output does not evaluate. Errors in other outputs have no effect, and errors are never cached.
    pub async fn evaluate(&self, flake: &Flake<'_>, request: Request) -> Result<Evaluated, Error> {
        let result = self.evaluate_once(flake, &request).await;
        match result {
            Err(Error::Failed(error @ ProgramError::Failed { .. })) if request.disk_layout => {
                let system = Request::new(&request.output);
                self.evaluate_once(flake, &system).await?;
                Err(Error::DiskLayout(error))
            }
            result => result,
        }
    }

    /// Makes the next request for `derivation` check that it is still in the store.
    pub fn forget(&self, derivation: &str) {
        lock(&self.queue).forget(derivation);
    }

    /// Waits for the running groups, and removes old results from the cache. No group starts until the returned
    /// guard is dropped, so the store can be collected in the meantime.
    pub async fn pause_and_prune(&self) -> impl Send + '_ {
        let guard = self.unprotected.write().await;
        if let Some(cache) = &self.cache {
            cache.prune();
        }
        guard
    }

    async fn evaluate_once(
        &self,
        flake: &Flake<'_>,
        request: &Request,
    ) -> Result<Evaluated, Error> {
        let known = self.known(flake);
        let inputs = known.inputs.get_or_try_init(|| self.resolve(flake)).await?;
        if self.cache.is_some() && inputs.hash.is_none() {
            // The failure may be temporary, so the next request resolves the inputs again.
            lock(&self.flakes).remove(flake.digest);
        }
        let resolved = inputs.hash.as_deref().unwrap_or_default();
        let key = &hash(&[flake.digest, resolved, expression::GROUP, flake.details]);
        let cache = self.cache.as_ref().filter(|_| inputs.hash.is_some());
        let output = &request.output;
        if let Some(result) = lock(&self.queue).result(key, request) {
            return Ok(result);
        }
        if let Some(cache) = cache.filter(|it| it.contains(key, output)) {
            let _permit = self.small_processes.acquire().await;
            let entry = cache.get(&self.nix, key, output).await;
            if let Some(result) = entry.and_then(|it| it.answer(request.disk_layout)) {
                return Ok(result);
            }
        }

        let is_cached = |output: &str| cache.is_some_and(|it| it.contains(key, output));
        lock(&self.queue).enter(key, request, is_cached, Instant::now());
        let mut caller = Caller {
            evaluator: self,
            key,
            output,
            group: None,
        };
        // Requests that were made together all enter the queue before the first group is formed.
        tokio::task::yield_now().await;
        loop {
            let group_ended = self.group_ended.notified();
            let available = || memory::available(Path::new("/")).unwrap_or(ASSUMED_MEMORY);
            let step = lock(&self.queue).next(key, request, available, Instant::now());
            match step {
                Step::Return(result) => return Ok(result),
                Step::Wait => group_ended.await,
                Step::Run(group) => {
                    let is_alone = group.members.len() == 1;
                    let group = caller.group.insert(group);
                    match self.run(flake, inputs, group, key, cache).await {
                        Ok(entries) => caller.finish(&Outcome::Succeeded(entries)),
                        Err(error) => {
                            caller.finish(&match error {
                                Error::OutOfMemory(_) => Outcome::OutOfMemory,
                                Error::Killed(_) => Outcome::Killed,
                                _ => Outcome::Failed,
                            });
                            if is_alone {
                                return Err(error);
                            }
                            tracing::debug!(%error, "a group failed; retrying in smaller groups");
                        }
                    }
                }
            }
        }
    }

    async fn run(
        &self,
        flake: &Flake<'_>,
        inputs: &Inputs,
        group: &Group,
        key: &str,
        cache: Option<&Cache>,
    ) -> Result<Vec<Entry>, Error> {
        let _unprotected = self.unprotected.read().await;
        let mut writing = self.nix.writing();
        writing.paths.clone_from(&inputs.sources);
        let function = expression::group(flake.details, &group.members);
        let entries: Vec<Entry> = parse(&self.apply(flake, &function, group.grant.heap()).await?)?;
        if entries.len() != group.members.len() {
            return Err(Error::UnexpectedOutput(format!(
                "{} results",
                entries.len()
            )));
        }
        (writing.paths).extend(entries.iter().map(|it| it.holder.clone()));
        if let Some(cache) = cache {
            for (member, entry) in group.members.iter().zip(&entries) {
                cache.put(&self.nix, key, &member.output, entry).await;
            }
        }
        Ok(entries)
    }

    /// Applies a function that returns a string to `nixosConfigurations`.
    async fn apply(&self, flake: &Flake<'_>, function: &str, heap: u64) -> Result<Vec<u8>, Error> {
        let outputs = format!("{}#nixosConfigurations", flake.url);
        let arguments = ["--raw", "--apply", function, "--", &outputs];
        let started = Instant::now();
        let stdout = self.nix.nix(flake, &["eval"], &arguments, heap).await;
        (self.nix.environment).evaluated(stdout.is_ok(), started.elapsed());
        Ok(stdout?)
    }

    /// Asks Nix for the content hashes of a flake's inputs. The digest alone does not identify a result, because
    /// inputs that are missing from `flake.lock` can change at any time.
    async fn resolve(&self, flake: &Flake<'_>) -> Result<Inputs, Error> {
        if self.cache.is_none() {
            return Ok(Inputs::default());
        }
        let _permit = self.small_processes.acquire().await;
        let mut writing = self.nix.writing();
        // Some versions of Nix cannot archive a flake that has relative inputs. Its lock identifies the inputs
        // just as well, but does not name their store paths.
        let archive = (&["flake", "archive", "--dry-run"][..], "inputs");
        for (subcommand, field) in [archive, (&["flake", "metadata"], "locks")] {
            let arguments = ["--json", "--", flake.url];
            let tree: Value = match (self.nix.nix(flake, subcommand, &arguments, SMALL_HEAP)).await
            {
                Ok(stdout) => parse(&stdout)?,
                // An error in the flake is reported by the evaluation.
                Err(error @ ProgramError::Failed { .. }) if !error.was_killed() => {
                    tracing::debug!(%error, "cannot resolve the inputs");
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let mut names = BTreeMap::new();
            collect_inputs(&tree, &mut names);
            let own = tree["path"].as_str().map(str::to_owned);
            writing.paths = own.into_iter().chain(names.keys().cloned()).collect();
            let version = self.nix.version().await?;
            return Ok(Inputs {
                hash: (tree.get(field)).map(|inputs| hash(&[version, &inputs.to_string()])),
                sources: writing.paths.clone(),
                names,
            });
        }
        Ok(Inputs::default())
    }

    fn known(&self, flake: &Flake<'_>) -> Arc<Known> {
        let mut flakes = lock(&self.flakes);
        flakes.retain(|_, (since, _)| since.elapsed() < INPUTS_TTL);
        let new = || (Instant::now(), Arc::default());
        Arc::clone(&flakes.entry(flake.digest.to_owned()).or_insert_with(new).1)
    }
}

fn collect_inputs(node: &Value, names: &mut BTreeMap<String, String>) {
    for (name, input) in node["inputs"].as_object().into_iter().flatten() {
        names.extend(
            input["path"]
                .as_str()
                .map(|it| (it.to_owned(), name.clone())),
        );
        collect_inputs(input, names);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
