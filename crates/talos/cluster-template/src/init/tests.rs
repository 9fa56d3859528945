use std::process::Command;

use super::*;
use crate::fixture::{Repository, STARTER};
use crate::folder::interruption;

fn run(repository: &Repository) -> Initialised {
    init(repository.root()).unwrap_or_else(|error| panic!("{error}"))
}

/// The message, after making sure that nothing was written.
fn refusal(repository: &Repository) -> String {
    let before = repository.files();
    let message = init(repository.root()).unwrap_err().to_string();
    assert_eq!(repository.files(), before);
    message
}

fn real_template(folder: &str, data: &str) -> Repository {
    let settings =
        format!("[makejinja]\ninputs = ['{folder}/config']\noutput = '.'\ndata = [{data}]\n");
    Repository::with(&[("makejinja.toml", &settings)])
}

#[test]
fn an_empty_folder_gets_the_starter_once() {
    let repository = Repository::with(&[
        ("README.md", "mine"),
        (".git/HEAD", ""),
        (".gitignore", "*.key"),
    ]);
    assert_eq!(survey(repository.root()).unwrap(), State::Empty);
    let first = run(&repository);
    assert_eq!(
        survey(repository.root()).unwrap(),
        State::Template(Generation::Starter)
    );
    assert_eq!(first.created.len(), starter::FILES.len() + 5);
    assert!(
        first.extended_gitignore
            && repository
                .read(".gitignore")
                .starts_with("*.key\n/deploy.key.pub\n")
    );
    assert_eq!(first.needs_editing, [Path::new("cluster.toml")]);
    for secret in ["age.key", "deploy.key", "flux-webhook-token.txt"] {
        assert_eq!(repository.folder().mode(secret), Some(0o600), "{secret}");
    }
    assert_eq!(
        Identity::parse(&repository.read("age.key")).unwrap().kind(),
        KeyKind::Classic
    );
    assert_eq!(repository.read("flux-webhook-token.txt").trim().len(), 32);

    repository.write("cluster.toml", STARTER);
    repository.remove("template/talos/talenv.yaml.j2");
    let before = repository.files();
    assert_eq!(run(&repository), Initialised::default());
    assert_eq!(repository.files(), before);
}

#[test]
fn a_stop_before_any_write_loses_nothing_and_the_next_run_ends_the_work() {
    let whole = Repository::with(&[]);
    let count = run(&whole).created.len();
    for writes in [0, 1, 2, 3, 4, 5, 6, 7, count - 1] {
        let repository = Repository::with(&[]);
        interruption::after(writes, || init(repository.root())).unwrap_err();
        let before = repository.files();
        assert!(!before.contains_key("age.key") || before[".gitignore"].contains("/age.key"));
        repository.write(PARTIAL, "half a key");
        run(&repository);
        let after = repository.files();
        assert!(after.keys().eq(whole.files().keys()), "{writes}");
        assert!(
            before.iter().all(|(name, text)| after[name] == *text),
            "{writes}"
        );
        let key = PrivateKey::from_openssh(&after["deploy.key"]).unwrap();
        assert_eq!(
            key.public_key().to_openssh().unwrap(),
            after["deploy.key.pub"].trim()
        );
    }
}

#[test]
fn openssh_reads_the_deploy_key() {
    let repository = Repository::starter();
    let Ok(output) = Command::new("ssh-keygen")
        .arg("-yf")
        .arg(repository.root().join("deploy.key"))
        .output()
    else {
        return nico_requirements::skip("there is no ssh-keygen");
    };
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        repository.read("deploy.key.pub")
    );
}

#[test]
fn each_generation_has_its_names_and_samples() {
    let old = real_template("templates", "'cluster.yaml', 'nodes.yaml'");
    old.write("cluster.sample.yaml", "node_cidr: ''\n");
    assert!(refusal(&old).starts_with("nodes.yaml and its sample file are both missing"));
    old.write("nodes.yaml", "nodes: []\n");
    let outcome = run(&old);
    let names = ".gitignore age.key github-deploy.key github-deploy.key.pub github-push-token.txt cluster.yaml";
    assert_eq!(
        outcome.created,
        Vec::from_iter(names.split(' ').map(PathBuf::from))
    );
    assert_eq!(outcome.needs_editing, [Path::new("cluster.yaml")]);
    assert!(old.read(".gitignore").contains("/cluster.yaml\n"));
    assert_eq!(old.folder().mode("cluster.yaml"), Some(0o600));

    let new = real_template("template", "'cluster.toml'");
    new.write("cluster.sample.toml", "[network]\n");
    new.write("template/scripts/plugin.py", "AGE-SECRET-KEY-(?:PQ-)?1");
    assert!(run(&new).created.contains(&"deploy.key".into()));
    assert_eq!(
        Identity::parse(&new.read("age.key")).unwrap().kind(),
        KeyKind::PostQuantum
    );
    new.write("nodes.yaml", "");
    assert!(refusal(&new).starts_with("nodes.yaml is an input file for a different version"));
}

#[test]
fn a_fresh_clone_gets_no_new_keys() {
    let repository = Repository::starter();
    repository.plan().write(false).unwrap();
    let secret = format!(
        "stringData: {{token: {}}}",
        repository.read("flux-webhook-token.txt").trim()
    );
    let rules = nico_sops::Rules::find(repository.root()).unwrap().unwrap();
    let secret = rules.encrypt(&repository.root().join(WEBHOOK_SECRET), &secret);
    repository.write(WEBHOOK_SECRET, secret.unwrap());
    let before = repository.files();
    for ignored in ["deploy.key", "deploy.key.pub", "flux-webhook-token.txt"] {
        repository.remove(ignored);
    }
    assert_eq!(run(&repository).created.len(), 3);
    assert!(repository.files() == before);

    let unrendered = Repository::starter();
    unrendered.remove("deploy.key");
    assert!(refusal(&unrendered).starts_with("deploy.key.pub exists without deploy.key"));
    repository.remove("age.key");
    assert!(refusal(&repository).starts_with(
        "age.key is missing, but bootstrap/deploy-key.sops.yaml is already encrypted"
    ));
}

#[test]
fn nothing_is_written_where_the_template_is_put_away() {
    let repository = Repository::with(&[
        ("talos/talconfig.yaml", ""),
        ("cluster.yaml", ""),
        ("cluster.toml", ""),
    ]);
    let before = repository.files();
    assert_eq!(survey(repository.root()).unwrap(), State::PutAway);
    assert_eq!(run(&repository), Initialised::default());
    let plan = repository.plan();
    assert!(plan.files.is_empty() && plan.write(true).unwrap().is_empty());
    assert_eq!(repository.files(), before);
}

#[test]
fn a_folder_with_other_things_is_refused() {
    for (file, named) in [
        ("photos/a.jpg", "contains photos,"),
        ("template/config/a.j2", "contains template/config/a.j2,"),
    ] {
        assert!(refusal(&Repository::with(&[(file, "")])).contains(named));
    }
}

#[test]
fn two_runs_do_not_write_at_once() {
    let repository = Repository::with(&[]);
    let folder = repository.folder();
    let _writer = folder.lock().unwrap();
    assert!(refusal(&repository).starts_with("another `nico bootstrap` is writing"));
}
