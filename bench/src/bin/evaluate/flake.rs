//! A private Nix store, and Git repositories with the generated flake.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

const HOST: &str = r#"{
  imports = [ ../modules/from-scratch.nix ];
  disko.devices.disk.main.device = "/dev/vda";
}
"#;

/// Adds the output that colmena reads. Its nodes are the flake's own systems, so that both programs
/// evaluate the same derivations.
const HIVE: &str = r#"let flake = import ./generated.nix; in inputs:
let outputs = flake.outputs inputs; cluster = import ./cluster.nix; in outputs // {
  colmenaHive = {
    __schema = "v0.5";
    metaConfig = { allowApplyAll = true; machinesFile = null; };
    introspect = f: f {
      nodes = builtins.listToAttrs (map
        ({ name, ... }: { inherit name; value = outputs.nixosConfigurations.${name}; })
        (cluster.controlPlane ++ cluster.workers));
    };
  };
}"#;

/// Runs commands with a store and a home directory of their own.
pub(crate) struct Nix {
    pub home: PathBuf,
    configuration: String,
}

impl Nix {
    pub(crate) fn new(directory: &Path) -> Result<Self> {
        let directory = std::path::absolute(directory)?;
        let home = directory.join("home");
        fs::create_dir_all(&home)?;
        let configuration = format!(
            "store = local?root={}\nexperimental-features = nix-command flakes\n\
             substitute = false\nflake-registry =\nbuild-users-group =\n",
            directory.join("store").display()
        );
        Ok(Self {
            home,
            configuration,
        })
    }

    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.env("HOME", &self.home).env_remove("XDG_CACHE_HOME");
        command.env("NIX_CONFIG", &self.configuration);
        command.stdin(Stdio::null()).kill_on_drop(true);
        command
    }
}

pub(crate) struct Repository {
    pub directory: PathBuf,
    pub machines: Vec<String>,
}

impl Repository {
    /// Commits a copy of `example` for a cluster with one control plane. Evaluates one system, so that
    /// the inputs and the derivations that all systems share are in the store before any measurement.
    pub(crate) async fn create(
        nix: &Nix,
        directory: &Path,
        example: &Path,
        [nixpkgs, disko]: [&str; 2],
        machines: u8,
    ) -> Result<Self> {
        fs::create_dir_all(directory.join("hosts"))?;
        let run = async |script: &str| {
            let mut command = nix.command("sh");
            command.args(["-ec", script]).current_dir(directory);
            let output = command
                .env("EXAMPLE", std::path::absolute(example)?)
                .output()
                .await?;
            let error = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success(), "cannot run `{script}`: {error}");
            Ok(())
        };
        run(r#"cp -R "$EXAMPLE/." . && mv flake.nix generated.nix"#).await?;
        let machines: Vec<String> = (1..=machines).map(|it| format!("m-{it:03}")).collect();
        let members: Vec<String> = (machines.iter().zip(1..))
            .map(|(name, last)| {
                format!("{{ name = \"{name}\"; ip = \"10.0.0.{last}\"; hostname = \"{name}\"; }}\n")
            })
            .collect();
        let (first, workers) = members.split_first().context("there are no machines")?;
        let cluster = format!(
            "rec {{ clusterName = \"bench\"; name = clusterName; join = {first};\n\
             controlPlane = [ join ]; workers = [ {} ]; }}\n",
            workers.concat()
        );
        let flake = format!(
            "{{ inputs.nixpkgs.url = {nixpkgs:?}; inputs.disko.url = {disko:?};\n\
             inputs.disko.inputs.nixpkgs.follows = \"nixpkgs\";\n\
             outputs = inputs: ({HIVE}) inputs; }}\n"
        );
        for (file, content) in [
            ("flake.nix", flake.as_str()),
            ("cluster.nix", &cluster),
            ("hosts/default.nix", HOST),
            ("authorized_keys", "ssh-ed25519 AAAA bench\n"),
            ("join-token", "token\n"),
        ] {
            fs::write(directory.join(file), content)?;
        }
        run("git init -q -b main; git add -A; nix flake lock; git add -A
             git -c user.name=nico -c user.email=nico@localhost commit -q --no-gpg-sign -m flake
             nix eval .#nixosConfigurations.m-001.config.system.build.toplevel.drvPath")
        .await?;
        Ok(Self {
            directory: directory.to_owned(),
            machines,
        })
    }
}
