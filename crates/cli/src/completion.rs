//! Shell completion, also of the names in the management API, and for `kubectl nico`.

use std::ffi::OsString;
use std::time::Duration;

use anyhow::Context;
use clap::builder::PossibleValuesParser;
use clap::{Arg, Args, Command, FromArgMatches};
use clap_complete::env::Shells;
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, ResourceExt};
use nico_api::{KubernetesCluster, Machine};

use crate::connection::Connection;
use crate::option_order::commands_first;
use crate::output::Screen;

/// Set by a shell that asks for candidates.
const VARIABLE: &str = "NICO_COMPLETE";

/// The name under which kubectl asks its plugin for candidates.
const FOR_KUBECTL: &str = "kubectl_complete-nico";

/// How long the API may keep a person waiting who pressed Tab.
const PATIENCE: Duration = Duration::from_secs(4);

/// Print a shell completion script.
///
/// The script completes commands, options and the names of clusters and machines.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the shell.
    #[arg(value_parser = PossibleValuesParser::new(Shells::builtins().names()))]
    shell: String,
}

pub(crate) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (shells, mut script) = (Shells::builtins(), Vec::new());
    let shell = shells
        .completer(&arguments.shell)
        .context("unsupported shell")?;
    shell.write_registration(VARIABLE, "nico", "nico", "nico", &mut script)?;
    if shell.is("zsh") {
        // Loaded from `fpath`, the script is itself the answer to the first Tab.
        script.extend(b"[[ $funcstack[1] != _nico ]] || _clap_dynamic_completer_nico \"$@\"\n");
    }
    Ok(Screen::new().write(&String::from_utf8(script)?)?)
}

/// Prints candidates, if this process was started for that.
pub(crate) fn answer(program: &str, root: &Command) -> Option<anyhow::Result<()>> {
    let words = Vec::from_iter(std::env::args_os());
    if program == FOR_KUBECTL {
        return Some(answer_kubectl(root, &words));
    }
    std::env::var_os(VARIABLE).filter(|shell| !shell.is_empty())?;
    // A shell says `nico -- nico WORD…`.
    let (head, line) = words.split_at_checked(2)?;
    let (command, line) = prepare(root, line);
    let shell = CompleteEnv::with_factory(|| command.clone()).var(VARIABLE);
    let answered = shell.try_complete(
        [head, &line].concat(),
        std::env::current_dir().ok().as_deref(),
    );
    Some(answered.map(drop).map_err(Into::into))
}

fn answer_kubectl(root: &Command, words: &[OsString]) -> anyhow::Result<()> {
    let (mut command, line) = prepare(root, words);
    let (last, screen) = (line.len() - 1, Screen::new());
    for candidate in
        clap_complete::engine::complete(&mut command, line, last, Some(&std::env::current_dir()?))?
    {
        screen.say(&candidate.get_value().to_string_lossy())?;
    }
    // Cobra's ShellCompDirectiveNoFileComp.
    Ok(screen.say(":4")?)
}

/// The command with names from the API that the line points to, and the line as that command reads it.
fn prepare(root: &Command, line: &[OsString]) -> (Command, Vec<OsString>) {
    let (finished, typing) = line.split_at(line.len().saturating_sub(1));
    let finished = commands_first(root, finished);
    let connection = connection_of(root, &finished).unwrap_or_default();
    (
        with_names(root.clone(), &connection),
        [&finished, typing].concat(),
    )
}

fn connection_of(root: &Command, words: &[OsString]) -> Option<Connection> {
    // Bash makes three words of `--namespace=lab`.
    let words = words.iter().filter(|word| *word != "=");
    let mut matches = root
        .clone()
        .ignore_errors(true)
        .try_get_matches_from(words)
        .ok()?;
    while let Some((_, below)) = matches.remove_subcommand() {
        matches = below;
    }
    matches.try_contains_id("context").ok()?;
    Connection::from_arg_matches(&matches).ok()
}

fn with_names(command: Command, connection: &Connection) -> Command {
    let asks_the_api = command.get_arguments().any(|it| it.get_id() == "context");
    let complete = |argument: Arg| {
        let kind = match argument.get_id().as_str() {
            _ if !asks_the_api => return argument,
            "cluster" => ApiResource::erase::<KubernetesCluster>(&()),
            "machine" | "machines" => ApiResource::erase::<Machine>(&()),
            "namespace" => ApiResource::erase::<Namespace>(&()),
            _ => return argument,
        };
        let connection = connection.clone();
        // A message would land in the middle of the line that is being typed.
        argument.add(ArgValueCandidates::new(move || {
            names(&connection, &kind).unwrap_or_default()
        }))
    };
    command
        .mut_args(complete)
        .mut_subcommands(|below| with_names(below, connection))
}

fn names(connection: &Connection, kind: &ApiResource) -> anyhow::Result<Vec<CompletionCandidate>> {
    let list = async {
        let management = connection.open_unverified().await?;
        let api: Api<DynamicObject> = match kind.kind == "Namespace" {
            true => Api::all_with(management.client, kind),
            false => Api::namespaced_with(management.client, &management.namespace, kind),
        };
        let objects = api.list_metadata(&ListParams::default()).await?;
        Ok(objects.iter().map(|it| it.name_any().into()).collect())
    };
    tokio::runtime::Runtime::new()?
        .block_on(async { tokio::time::timeout(PATIENCE, list).await })?
}
