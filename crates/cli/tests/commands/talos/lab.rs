//! A simulated cluster with its repository, and `nico talos` in that folder.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, ResourceExt};
use nico_simulated_cluster::talos::{Cluster, Options};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdout, Command};

pub(super) const DEADLINE: Duration = Duration::from_secs(60);

pub(super) struct Lab {
    pub(super) talos: Cluster,
    folder: TempDir,
}

/// A command that runs.
pub(super) struct Running {
    child: Child,
    output: BufReader<ChildStdout>,
    text: String,
}

/// A command that has ended.
#[derive(Debug)]
pub(super) struct Ended {
    code: Option<i32>,
    pub(super) output: String,
    errors: String,
}

impl Lab {
    pub(super) async fn new(version: &str, control_planes: usize, workers: usize) -> Self {
        Self::with(Options::new(version, control_planes, workers)).await
    }

    pub(super) async fn with(options: Options) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let talos = Cluster::start(folder.path(), options).await.unwrap();
        talos.clear_calls();
        Self { talos, folder }
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), text).unwrap();
    }

    pub(super) fn edit(&self, file: &str, from: &str, to: &str) {
        let text = fs::read_to_string(self.path(file)).unwrap();
        assert!(text.contains(from), "{file} has no {from}");
        self.write(file, &text.replace(from, to));
    }

    /// Adds a patch for all nodes, as `talos/patches/NAME.yaml`.
    pub(super) fn patch(&self, name: &str, patch: &str) {
        self.write(&format!("talos/patches/{name}.yaml"), patch);
        let list = "\npatches:\n";
        self.edit(
            "talos/talconfig.yaml",
            list,
            &format!("{list}  - \"@./patches/{name}.yaml\"\n"),
        );
    }

    /// Replaces the repository by one for topf that has only `cp-1`, with these patches.
    pub(super) fn use_topf(&self, version: &str, patches: &str) {
        let _ = fs::remove_file(self.path("talos/talconfig.yaml"));
        let (vip, address) = (self.talos.vip(), self.talos.address("cp-1"));
        self.write(
            "talos/topf.yaml",
            &format!(
                "clusterName: sandbox\nclusterEndpoint: https://{vip}:6443\ntalosVersion: {version}\n\
                 kubernetesVersion: v1.35.4\nsecretsPath: talsecret.yaml\n\
                 nodes: [{{host: cp-1, ip: {address}, role: control-plane}}]\n"
            ),
        );
        let name = "{apiVersion: v1alpha1, kind: HostnameConfig, auto: 'off', hostname: cp-1}";
        self.write("talos/all/all.yaml", &format!("{name}\n---\n{patches}"));
    }

    pub(super) fn want_talos(&self, version: &str) {
        self.talos.want(Some(version), None).unwrap();
    }

    /// Starts `nico talos ARGUMENTS`. With `--yes`, changes settle as quickly as the stand-in's.
    pub(super) fn start(&self, arguments: &str) -> Running {
        self.spawn("talos", arguments)
    }

    /// The same for any command of `nico`.
    pub(super) fn spawn(&self, name: &str, arguments: &str) -> Running {
        let mut command = Command::new(env!("CARGO_BIN_EXE_nico"));
        command.arg(name).args(arguments.split_whitespace());
        if arguments.contains("--yes") {
            command.args(["--settle", "300ms"]);
        }
        self.run(command.stdin(Stdio::null()))
    }

    /// Starts `nico talos ARGUMENTS` on a terminal on which a line has been typed already.
    pub(super) async fn start_after_typing(&self, line: &str, arguments: &str) -> Running {
        let shell = format!(
            "read -r start; exec '{}' talos {arguments}",
            env!("CARGO_BIN_EXE_nico")
        );
        let mut command = Command::new("script");
        let mut running = self.run(
            command
                .args(["-qec", &shell, "/dev/null"])
                .stdin(Stdio::piped()),
        );
        running.type_line(&format!("\n{line}")).await;
        running
    }

    fn run(&self, command: &mut Command) -> Running {
        command.current_dir(self.folder.path()).env_clear();
        command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command.env("HOME", self.path("home")).env("COLUMNS", "400");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.kill_on_drop(true).spawn().unwrap();
        Running {
            output: BufReader::new(child.stdout.take().unwrap()),
            child,
            text: String::new(),
        }
    }

    pub(super) async fn nico(&self, arguments: &str) -> Ended {
        self.start(arguments).end().await
    }

    /// Ends a command as a power cut does, and lets its Lease run out.
    pub(super) async fn kill(&self, mut running: Running) {
        running.child.kill().await.unwrap();
        let leases: Api<Lease> = Api::namespaced(self.talos.client(), "kube-system");
        if leases.get_opt("nico-talos").await.unwrap().is_some() {
            leases
                .delete("nico-talos", &Default::default())
                .await
                .unwrap();
        }
    }

    /// The calls of that name that change something, as `NODE DETAIL`.
    pub(super) fn calls(&self, name: &str) -> Vec<String> {
        let calls = self
            .talos
            .calls()
            .into_iter()
            .filter(|it| it.writes && it.name == name);
        calls
            .map(|it| format!("{} {}", it.node, it.detail).trim().to_owned())
            .collect()
    }

    pub(super) fn nodes(&self) -> Api<Node> {
        Api::all(self.talos.client())
    }

    pub(super) async fn cordoned(&self) -> Vec<String> {
        let nodes = self
            .nodes()
            .list(&Default::default())
            .await
            .unwrap()
            .into_iter();
        let nodes = nodes.filter(|it| it.spec.as_ref().unwrap().unschedulable == Some(true));
        nodes.map(|it| it.name_any()).collect()
    }

    /// No damage was done, and neither a cordon nor a note is left.
    pub(super) async fn assert_is_tidy(&self) {
        assert_eq!(self.talos.violations(), []);
        assert_eq!(self.cordoned().await, [""; 0]);
        for node in self.nodes().list(&Default::default()).await.unwrap() {
            assert_eq!(
                node.annotations().get(nico_talos_plan::note::ANNOTATION),
                None
            );
        }
    }

    pub(super) fn assert_is_untouched(&self) {
        assert_eq!(self.talos.writes(), [""; 0]);
    }
}

impl Running {
    /// Reads its output up to a line with this text.
    pub(super) async fn until(&mut self, text: &str) {
        let from = self.text.len();
        while !self.text[from..].contains(text) {
            let read = self.output.read_line(&mut self.text).await.unwrap();
            assert!(read > 0, "it ended without {text:?}:\n{}", self.text);
        }
    }

    /// Reads its output up to a question, which does not end its line.
    pub(super) async fn until_question(&mut self) {
        let mut read = Vec::new();
        while !read.ends_with(b"[y/N]") {
            let count = self.output.read_until(b']', &mut read).await.unwrap();
            assert!(
                count > 0,
                "it ended without a question:\n{}",
                String::from_utf8_lossy(&read)
            );
        }
        self.text += &String::from_utf8_lossy(&read);
    }

    pub(super) async fn type_line(&mut self, line: &str) {
        let input = self.child.stdin.as_mut().unwrap();
        input
            .write_all(format!("{line}\n").as_bytes())
            .await
            .unwrap();
    }

    pub(super) fn interrupt(&self) {
        let id = Pid::from_raw(self.child.id().unwrap().try_into().unwrap());
        kill_process(id.unwrap(), Signal::INT).unwrap();
    }

    pub(super) async fn end(mut self) -> Ended {
        self.output.read_to_string(&mut self.text).await.unwrap();
        let rest = self.child.wait_with_output().await.unwrap();
        Ended {
            code: rest.status.code(),
            output: self.text,
            errors: String::from_utf8(rest.stderr).unwrap(),
        }
    }
}

impl Ended {
    /// Asserts the exit code, and that each text was said, wherever its lines break.
    #[track_caller]
    pub(super) fn has(&self, code: i32, texts: &[&str]) -> &Self {
        let all = format!("{}{}", self.output, self.errors);
        assert_eq!(self.code, Some(code), "\n{all}");
        let words = Vec::from_iter(all.split_whitespace()).join(" ");
        for text in texts {
            assert!(words.contains(text), "{text:?} is not in\n{all}");
        }
        self
    }

    #[track_caller]
    pub(super) fn lacks(&self, text: &str) -> &Self {
        let all = format!("{}{}", self.output, self.errors);
        assert!(!all.contains(text), "{text:?} is in\n{all}");
        self
    }
}
