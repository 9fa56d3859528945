//! `nico gitops diff` and `nico gitops check --since` in Git repositories, with charts from a registry, and in the GitHub Action.

use std::fs;
use std::process::Command;
use std::sync::{Arc, Mutex};

use axum::extract::Path;
use axum::http::StatusCode;
use axum::routing::{get, patch};
use axum::{Json, Router};
use nico_requirements::skip;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::{TcpListener, UnixListener};

/// A repository in `repository`. Its branch `main` has a mistake.
struct Home(TempDir);

impl Home {
    fn new() -> Self {
        let home = Self(tempfile::tempdir().expect("a folder"));
        fs::create_dir(home.0.path().join("repository")).expect("a folder");
        home.run("git init -qb main && map old date && commit");
        home
    }

    /// The output of a script, in which `map NAME FIELD` writes a ConfigMap.
    fn run(&self, script: &str) -> String {
        const FUNCTIONS: &str = r#"
            map() { echo "{apiVersion: v1, kind: ConfigMap, metadata: {name: $1}, $2: {$1: a}}" >"$1.yaml"; }
            commit() { git add . && git -c user.name=a -c user.email=a@example.com commit -qm a; }
            nico() { "$NICO" "$@" 2>&1 || echo "exit $?"; }
        "#;
        let mut command = Command::new("bash");
        command
            .args(["-ec", &format!("{FUNCTIONS}{script}")])
            .current_dir(self.0.path().join("repository"));
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").expect("a path"))
            .env("HOME", self.0.path());
        command
            .env("NICO", env!("CARGO_BIN_EXE_nico"))
            .env("ACTION", concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let output = command.output().expect("bash runs");
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    fn expect(&self, script: &str, words: &str) {
        let output = self.run(script);
        assert!(
            output.contains(words),
            "{script}: no {words:?} in\n{output}"
        );
    }
}

fn is_missing(program: &str) -> bool {
    let is_missing = Command::new(program).arg("version").output().is_err();
    if is_missing {
        skip(&format!("{program} is not there"));
    }
    is_missing
}

#[test]
fn revisions_mean_what_they_mean_to_git() {
    let home = Home::new();
    home.run("git branch topic && map later data && commit && git switch -q topic && map new data && commit && map draft data");
    for (arguments, words) in [
        ("", "added ConfigMap draft"),
        ("main", "3 objects: 2 added, 1 removed"),
        ("main topic", "2 objects: 1 added, 1 removed"),
        ("main..", "2 objects: 1 added, 1 removed"),
        ("main...topic --exit-code", "1 object: 1 added\nexit 1"),
        ("main main", "no object changes"),
        ("mian", "there is no commit \"mian\""),
        ("-- --help", "exit 3"),
    ] {
        home.expect(&format!("nico gitops diff {arguments}"), words);
    }
    assert_eq!(home.run("git status --short"), "?? draft.yaml\n");
    home.expect(
        "mkdir new && cd new && map inner data && nico gitops diff main",
        "1 object: 1 added",
    );
    home.expect("echo [ >new.yaml && nico gitops diff", "exit 2");
}

#[test]
fn only_what_a_change_adds_is_reported() {
    let home = Home::new();
    home.run("git switch -qc topic && git mv old.yaml moved.yaml && sed -i '1i # more' moved.yaml");
    let silent = "1 file, 1 document: 0 errors, 0 warnings, 1 from before the change\n";
    assert_eq!(home.run("nico gitops check --since main"), silent);
    home.expect(
        "map new date && nico gitops check --since main",
        "1 error, 0 warnings, 1 from before the change\nexit 2",
    );
}

const CHARTS: &str = r#"
mkdir -p app ../web/templates
echo '{apiVersion: v2, name: web, version: 0.0.0}' >../web/Chart.yaml
cat >../web/templates/pod.yaml <<END
apiVersion: v1
kind: Pod
metadata: {name: web, annotations: {salt: '{{ randAlpha 9 }}'}}
spec: {containers: [{name: web, image: 'web:{{ .Chart.Version }}'}]}
END
for version in 1.0.0 2.0.0; do helm package ../web --version $version -d ../served; done
helm repo index ../served
cat >ks.yaml <<END
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: app}
spec: {path: app}
END
cat >app/web.yaml <<END
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts}
spec: {url: 'http://$ADDRESS'}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web}
spec: {chart: {spec: {chart: web, version: 1.0.0, sourceRef: {kind: HelmRepository, name: charts}}}}
END
commit
sed -i 's/version: 1/version: 2/' app/web.yaml
"#;

#[tokio::test(flavor = "multi_thread")]
async fn charts_are_fetched_only_if_that_is_allowed_and_only_once() {
    if is_missing("helm") {
        return;
    }
    let home = Home::new();
    let served = home.0.path().join("served");
    let file = async move |Path(name): Path<String>| {
        fs::read(served.join(name)).map_err(|_| StatusCode::NOT_FOUND)
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    home.run(&format!(
        "ADDRESS={}{CHARTS}",
        listener.local_addr().unwrap()
    ));
    tokio::spawn(axum::serve(listener, Router::new().route("/{name}", get(file))).into_future());
    let images = "images\n-web:1.0.0\n+web:2.0.0\n";
    home.expect(
        "nico gitops diff --helm",
        "1 changed\nnot rendered: 1 HelmRelease",
    );
    home.expect("nico gitops diff --charts ../served", images);
    home.expect("nico gitops diff --pull", images);
    home.expect("mv ../served ../gone && nico gitops diff --helm", images);
    home.expect("nico gitops diff HEAD HEAD --helm", "no object changes");
    home.expect(
        "rm -r ~/.cache && nico gitops check --pull",
        "404 Not Found",
    );
    home.expect(
        "cp ../gone/web-2* . && nico gitops check --helm -o json",
        "\"rendered\": 1",
    );
    home.expect(
        "nico gitops diff --helm",
        "1 object: 1 changed\nbefore, not rendered",
    );
}

/// The comments of a pull request, as <https://docs.github.com/rest/issues/comments> has them.
fn github(comments: &Arc<Mutex<Vec<Value>>>) -> Router {
    let [listed, created, edited] = [(); 3].map(|()| Arc::clone(comments));
    let list = async move || Json(listed.lock().expect("no panic").clone());
    let create = async move |Json(comment): Json<Value>| {
        let mut all = created.lock().expect("no panic");
        let id = all.len();
        all.push(json!({"id": id, "body": comment["body"].as_str().expect("a body")}));
        StatusCode::CREATED
    };
    let edit = async move |Path(id): Path<usize>, Json(comment): Json<Value>| {
        edited.lock().expect("no panic")[id]["body"] = comment["body"].clone();
    };
    Router::new()
        .route("/repos/a/b/issues/7/comments", get(list).post(create))
        .route("/repos/a/b/issues/comments/{id}", patch(edit))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_action_keeps_one_comment_with_findings_and_diff() {
    if is_missing("gh") {
        return;
    }
    let home = Home::new();
    let comments = Arc::new(Mutex::new(vec![json!({"id": 0, "body": "of a person"})]));
    let listener = UnixListener::bind(home.0.path().join("github")).unwrap();
    tokio::spawn(axum::serve(listener, github(&comments)).into_future());
    home.run("gh config set http_unix_socket ~/github && git switch -qc topic");
    // In a clone as `actions/checkout` makes it.
    let post = |name: &str, number: u8| {
        home.run(&format!(
            "map {name} date && commit && export SINCE=$(git rev-parse main)
            git clone -q --depth 1 file://$PWD ../{name} && cd ../{name}
            CHECK_PATH=. MORE_ARGUMENTS= CHARTS= GH_TOKEN=a GITHUB_REPOSITORY=a/b PULL_REQUEST={number} RUNNER_TEMP=~ \
            GITHUB_STEP_SUMMARY=~/summary $ACTION/scripts/post-report"
        ))
    };
    assert_eq!(post("first", 7) + &post("second", 7), "");
    let all = comments.lock().unwrap().clone();
    assert_eq!((all.len(), &all[0]["body"]), (2, &json!("of a person")));
    let body = all[1]["body"].as_str().unwrap();
    assert!(
        body.contains("2 errors") && body.contains("added `ConfigMap second`"),
        "{body}"
    );
    assert!(post("third", 8).starts_with("::warning::no comment"));
    home.expect("cat ~/summary", "added `ConfigMap third`");
}
