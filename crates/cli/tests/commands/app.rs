//! `nico app new` in repositories of several styles, with the real `flux` and `helm` where these are there.

mod charts;
mod conventions;
mod safety;

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use nico_requirements::skip;
use nico_simulated_registry::TestChart;
use serde_json::Value;
use tempfile::TempDir;

const PATCHES: &str = include_str!("app/patches.txt");
const ANCHORS: &str = include_str!("app/anchors.txt");
const PLAIN: &str = include_str!("app/plain.txt");
const EMPTY: &str = include_str!("app/empty.txt");

const OCI: &str = "--chart oci://charts.example/web --offline ../charts";
const HTTP: &str = "--chart https://charts.example/web --offline ../charts";

/// Files by path; a folder has no bytes.
type Files = BTreeMap<PathBuf, Option<Vec<u8>>>;

/// A repository in `repository`, beside a folder `charts`.
struct Home(TempDir);

fn web(version: &str) -> TestChart {
    TestChart::new("web", version).values(
        "resources: {}\nenvFrom: []\nhttpRoute: {enabled: false, parentRefs: [], hostnames: []}\n\
         ingress: {enabled: false, className: '', hosts: [{host: a.example, paths: [{path: /}]}]}\n",
    )
}

impl Home {
    /// In `text`, each file begins with a line `-- PATH`.
    fn new(text: &str) -> Self {
        let home = Self(tempfile::tempdir().expect("a folder"));
        for file in text.replace("\n-- ", "\n\0").split('\0').skip(1) {
            let (path, text) = file.split_once('\n').expect("a path");
            home.write(path.trim_end(), text);
        }
        for version in ["1.0.0", "1.2.0", "2.0.0-rc.1"] {
            home.add(&web(version));
        }
        home
    }

    fn add(&self, chart: &TestChart) {
        self.write(&format!("../charts/{}", chart.file_name()), chart.archive());
    }

    fn path(&self, path: &str) -> PathBuf {
        let root = self.0.path().join("repository");
        fs::create_dir_all(&root).expect("a folder");
        root.join(path)
    }

    fn write(&self, path: &str, content: impl AsRef<[u8]>) {
        let path = self.path(path);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        fs::write(path, content).expect("a file");
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    fn yaml(&self, path: &str) -> Value {
        serde_saphyr::from_str(&self.read(path)).expect("YAML")
    }

    fn files(&self) -> Files {
        files(&self.path(""))
    }

    /// The output of a program, which must end with this code.
    fn run(&self, program: &str, line: &str, input: &str, code: i32) -> String {
        let mut command = Command::new(program);
        command
            .args(line.split(' '))
            .current_dir(self.path(""))
            .env_clear();
        command
            .env("HOME", self.0.path())
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().expect("it runs");
        child
            .stdin
            .take()
            .expect("a pipe")
            .write_all(input.as_bytes())
            .ok();
        let output = child.wait_with_output().expect("it ends");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        assert_eq!(output.status.code(), Some(code), "{line}:\n{text}");
        text
    }

    fn nico(&self, line: &str, input: &str, code: i32) -> String {
        self.run(
            env!("CARGO_BIN_EXE_nico"),
            &format!("app new {line}"),
            input,
            code,
        )
    }

    fn new_app(&self, line: &str) -> String {
        self.nico(line, "", 0)
    }

    /// Expects a refusal with these words, and not one changed byte.
    fn refuses(&self, line: &str, code: i32, words: &str) -> String {
        let before = self.files();
        let output = self.nico(line, "", code);
        has(&output, &[words]);
        assert!(self.files() == before, "{line} has changed files");
        output
    }

    fn has_program(program: &str) -> bool {
        let is_there = Command::new(program).arg("--help").output().is_ok();
        if !is_there {
            skip(&format!("{program} is not there"));
        }
        is_there
    }

    /// The objects that the real `flux` builds for a Kustomization.
    fn flux(&self, namespace: &str, name: &str, file: &str, path: &str) -> Option<String> {
        let line = format!(
            "build kustomization {name} -n {namespace} --dry-run --kustomization-file {file} --path {path}"
        );
        Self::has_program("flux").then(|| self.run("flux", &line, "", 0))
    }
}

fn files(folder: &Path) -> Files {
    let mut all = Files::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            all.extend(files(&path));
        }
        all.insert(path.clone(), fs::read(path).ok());
    }
    all
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
}

#[track_caller]
fn lacks(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(!text.contains(part), "{part:?} in\n{text}");
    }
}
