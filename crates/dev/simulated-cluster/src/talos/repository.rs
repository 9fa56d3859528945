//! The repository that describes a sandbox to talhelper and to `nico talos`.
//!
//! A list of the files that were written, with their hashes, lets the next sandbox in the same
//! folder tell them from those of other people.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use age::secrecy::ExposeSecret;
use nico_sops::Keys;
use nico_talos_repository::Repository;
use sha2::{Digest, Sha256};

use super::model::{DISKS, Version, mac_address, serial};
use super::ports::KUBERNETES_PORT;

pub(super) const NAME: &str = "sandbox";
pub(super) const TALOSCONFIG: &str = "talos/clusterconfig/talosconfig";
pub(super) const KUBECONFIG: &str = "kubeconfig";
pub(super) const AGE_KEY: &str = "age.key";
pub(super) const SECRETS: &str = "talos/talsecret.yaml";
pub(super) const VERSIONS: &str = "talos/talenv.yaml";
const LIST: &str = ".nico-sandbox";

/// The repository of a sandbox cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    /// A file is in the way.
    #[error(
        "{} exists and was modified or not written by a sandbox; remove it, or choose another \
         directory",
        .0.display()
    )]
    Foreign(PathBuf),
    /// Another sandbox runs in the folder.
    #[error("another sandbox is running in {}; stop it, or choose another directory", .0.display())]
    InUse(PathBuf),
    /// The file system refuses.
    #[error("cannot write {}", path.display())]
    Write {
        /// The file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// No configurations can be made of it.
    #[error("cannot generate the node configurations")]
    Read(#[from] nico_talos_repository::Error),
}

/// A node as the repository declares it.
pub(super) struct Declared {
    pub name: String,
    pub address: Ipv4Addr,
    pub is_control_plane: bool,
}

/// The cluster as the repository declares it.
pub(super) struct Declaration {
    pub nodes: Vec<Declared>,
    pub vip: Ipv4Addr,
    pub talos: Version,
    pub kubernetes: Version,
    pub schematic: String,
    /// The installer image, without its tag.
    pub installer: String,
    pub patches: Vec<String>,
}

impl Declaration {
    pub(super) fn endpoint(&self) -> String {
        format!("https://{}:{KUBERNETES_PORT}", self.vip)
    }

    /// Paths and contents, but for the secrets and the credentials that are made of them.
    pub(super) fn files(&self) -> Vec<(String, String)> {
        let key = age::pq::Identity::generate();
        let (recipient, secret) = (key.to_public(), key.to_string());
        let (talos, kubernetes) = (self.talos.tag(), self.kubernetes.tag());
        let files = [
            ("talos/talconfig.yaml", self.talconfig()),
            (
                VERSIONS,
                format!("talosVersion: {talos}\nkubernetesVersion: {kubernetes}\n"),
            ),
            (
                "talos/patches/sysctls.yaml",
                "machine:\n  sysctls:\n    vm.nr_hugepages: \"1024\"\n".to_owned(),
            ),
            (
                "talos/patches/etcd.yaml",
                "cluster:\n  etcd:\n    extraArgs:\n      listen-metrics-urls: http://0.0.0.0:2381\n"
                    .to_owned(),
            ),
            (
                ".sops.yaml",
                format!("creation_rules:\n  - path_regex: talos/.*\\.yaml\n    age: {recipient}\n"),
            ),
            (
                AGE_KEY,
                format!("# public key: {recipient}\n{}\n", secret.expose_secret()),
            ),
        ];
        let extra = self.patches.iter().zip(1..);
        let extra = extra
            .map(|(patch, number)| (format!("talos/patches/extra-{number}.yaml"), patch.clone()));
        let files = files
            .into_iter()
            .map(|(path, content)| (path.to_owned(), content));
        files.chain(extra).collect()
    }

    /// The input of `nico bootstrap`. Talos goes onto the SATA disks, by their serial numbers.
    pub(super) fn cluster_toml(&self, repository_url: &str, chart_mirror: &str) -> String {
        let (vip, schematic) = (self.vip, &self.schematic);
        let (talos, kubernetes) = (self.talos.tag(), self.kubernetes.tag());
        let network = Ipv4Addr::from_bits(vip.to_bits() & !0xff);
        let mut text = format!(
            "name = {NAME:?}\n\n\
             [network]\nnode_cidr = \"{network}/24\"\n\n\
             [kubernetes]\nversion = {kubernetes:?}\n\n\
             [kubernetes.api]\naddr = \"{vip}\"\n\n\
             [talos]\nversion = {talos:?}\nschematic_id = {schematic:?}\n\n\
             [repository]\nurl = {repository_url:?}\n\n\
             [charts]\nmirror = {chart_mirror:?}\ninsecure = true\n"
        );
        let [.., disk] = &DISKS;
        for Declared {
            name,
            address,
            is_control_plane,
        } in &self.nodes
        {
            let (disk, card) = (serial(*address, disk), mac_address(*address, 1));
            text += &format!(
                "\n[[nodes]]\nname = {name:?}\naddress = \"{address}\"\n\
                 controller = {is_control_plane}\ndisk = {disk:?}\nmac_addr = {card:?}\n"
            );
        }
        text
    }

    fn talconfig(&self) -> String {
        let (vip, installer) = (self.vip, &self.installer);
        let mut lines = vec![
            format!("clusterName: {NAME}"),
            "talosVersion: \"${talosVersion}\"".to_owned(),
            "kubernetesVersion: \"${kubernetesVersion}\"".to_owned(),
            format!("endpoint: {}", self.endpoint()),
            "nodes:".to_owned(),
        ];
        for node in &self.nodes {
            let address = node.address;
            lines.extend([
                format!("  - hostname: {}", node.name),
                format!("    ipAddress: {address}"),
                format!("    controlPlane: {}", node.is_control_plane),
                "    installDisk: /dev/sda".to_owned(),
                format!("    talosImageURL: {installer}"),
                "    networkInterfaces:".to_owned(),
                "      - deviceSelector:".to_owned(),
                format!("          hardwareAddr: \"{}\"", mac_address(address, 1)),
                "        dhcp: false".to_owned(),
                format!("        addresses:\n          - {address}/24"),
            ]);
            lines.extend(
                node.is_control_plane
                    .then(|| format!("        vip:\n          ip: {vip}")),
            );
        }
        lines.push("controlPlane:\n  patches:\n    - \"@./patches/etcd.yaml\"".to_owned());
        lines.push("patches:\n  - \"@./patches/sysctls.yaml\"".to_owned());
        let extra = 1..=self.patches.len();
        lines.extend(extra.map(|number| format!("  - \"@./patches/extra-{number}.yaml\"")));
        lines.join("\n") + "\n"
    }
}

fn entry(path: &str, content: &[u8]) -> String {
    let hash = Sha256::digest(content);
    let hash = hex::encode(hash);
    format!("{hash}  {path}")
}

/// Writes all files, or none if one is in the way. The folder is locked while the result lives.
pub(super) fn write(directory: &Path, files: &[(String, String)]) -> Result<File, RepositoryError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        |source| RepositoryError::Write { path, source }
    };
    let list_path = directory.join(LIST);
    let known = fs::read_to_string(&list_path).unwrap_or_default();
    for (name, _) in files {
        let path = directory.join(name);
        let is_ours = |content: Vec<u8>| known.lines().any(|line| line == entry(name, &content));
        if path.symlink_metadata().is_ok() && !fs::read(&path).is_ok_and(is_ours) {
            return Err(RepositoryError::Foreign(path));
        }
    }
    fs::create_dir_all(directory).map_err(failed(directory))?;
    let mut options = OpenOptions::new();
    let list = options.append(true).create(true).open(&list_path);
    let mut list = list.map_err(failed(&list_path))?;
    list.try_lock()
        .map_err(|_| RepositoryError::InUse(directory.to_owned()))?;
    for (name, content) in files {
        let path = directory.join(name);
        // Listed first, so that a sandbox which is killed leaves nothing that looks foreign.
        writeln!(list, "{}", entry(name, content.as_bytes())).map_err(failed(&list_path))?;
        replace(&path, content).map_err(failed(&path))?;
    }
    Ok(list)
}

fn replace(path: &Path, content: &str) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = OpenOptions::new();
    let mut file = options
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(content.as_bytes())
}

/// The configuration of each node, as `nico talos` makes it.
pub(super) fn configurations(directory: &Path) -> Result<Vec<String>, RepositoryError> {
    let file = directory.join("talos/talconfig.yaml");
    let repository = Repository::read_with_environment(file, &Keys::default(), Default::default())?;
    let made = |node| Ok(repository.configuration(node, repository.talos)?.to_yaml());
    repository.nodes.iter().map(made).collect()
}
