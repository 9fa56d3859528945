//! The settings of the operator: environment variables, or arguments of the same meaning.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use nico_backups::Directory;
use nico_runtime::backoff::Backoff;

use crate::duration::duration;
use crate::process::Process;

#[derive(Args)]
pub(crate) struct Arguments {
    /// Namespace for the operator's Lease and pinned host keys. Defaults to the namespace of the kubeconfig context
    /// or the ServiceAccount.
    #[arg(long, env = "NICO_NAMESPACE", value_name = "NAME")]
    pub(crate) namespace: Option<String>,
    #[command(flatten)]
    pub(crate) process: Process,

    /// Git repository for clusters that do not specify one.
    #[arg(long, env = "NICO_DEFAULT_GIT_REPO", value_name = "URL")]
    default_git_repo: Option<String>,

    /// Directory for Git mirrors and the source trees that Nix evaluates. Defaults to /var/lib/nico, or to `work`
    /// in the data directory of `nico server`.
    #[arg(long, env = "NIO_BASE_CONFIG_PATH", value_name = "DIR")]
    pub(crate) base_config_path: Option<PathBuf>,
    /// Directory for the etcd backups of clusters without `spec.backup.s3`. Defaults to `etcd-backups` in the data
    /// directory of `nico server`. Without it, `nico operator` keeps them only on the nodes.
    #[arg(long, env = "NICO_BACKUP_DIRECTORY", value_name = "DIR")]
    pub(crate) backup_directory: Option<PathBuf>,
    /// Interval between probes of a machine.
    #[arg(long, env = "NIO_MACHINE_DISCOVERY_INTERVAL", value_name = "TIME", default_value = "60s", value_parser = duration)]
    machine_discovery_interval: Duration,
    /// Interval between hardware scans of a machine.
    #[arg(long, env = "NIO_HARDWARE_SCAN_INTERVAL", value_name = "TIME", default_value = "300s", value_parser = duration)]
    hardware_scan_interval: Duration,
    /// Interval for reconciling configurations and polling Git references.
    #[arg(long, env = "NIO_CONFIG_RECONCILE_INTERVAL", value_name = "TIME", default_value = "120s", value_parser = duration)]
    config_reconcile_interval: Duration,
    /// Timeout for a build, a copy or an activation.
    #[arg(long, env = "NIO_NIXOS_APPLY_TIMEOUT", value_name = "TIME", default_value = "3600s", value_parser = duration)]
    nixos_apply_timeout: Duration,
    /// Delay before the first retry. It doubles with each consecutive failure.
    #[arg(long, env = "NIO_RETRY_BASE_DELAY", value_name = "TIME", default_value = "5s", value_parser = duration)]
    retry_base_delay: Duration,
    /// Maximum delay between retries.
    #[arg(long, env = "NIO_RETRY_MAX_DELAY", value_name = "TIME", default_value = "600s", value_parser = duration)]
    retry_max_delay: Duration,
    /// How long to keep a Git mirror that no configuration uses.
    #[arg(long, env = "NIO_KEEP_UNUSED_MIRRORS", value_name = "TIME", default_value = "24h", value_parser = duration)]
    keep_unused_mirrors: Duration,
    /// Memory limit for each flake evaluation.
    #[arg(long, env = "NIO_EVAL_MEMORY", value_name = "SIZE", default_value = "4Gi", value_parser = memory)]
    eval_memory: u64,
    /// Where to build NixOS systems: on the operator's host, once for all machines, or on each target machine.
    #[arg(
        long,
        env = "NIO_BUILD_ON",
        value_name = "PLACE",
        default_value = "operator"
    )]
    build_on: BuildOn,
    /// Maximum number of machines to install concurrently.
    #[arg(long, env = "NIO_INSTALL_CONCURRENCY", value_name = "NUMBER", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..))]
    install_concurrency: u16,
    /// Flake output from which Nix gets `nixos-anywhere` if it is not in the PATH. Defaults to a pinned nixpkgs.
    #[arg(long, env = "NIO_INSTALLER_PACKAGE", value_name = "INSTALLABLE", hide_default_value = true, default_value_t = nico_machines::configuration::Settings::default().installer_package)]
    installer_package: String,
    /// Which unused paths to delete from the Nix store: those that the operator added, all (for a store that nothing
    /// else uses), or none. Deployed and staged systems are always kept.
    #[arg(
        long,
        env = "NIO_COLLECT_GARBAGE",
        value_name = "PATHS",
        default_value = "own"
    )]
    collect_garbage: CollectGarbage,
    /// Maximum number of machines to probe concurrently.
    #[arg(long, env = "NIO_PROBE_CONCURRENCY", value_name = "NUMBER", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    probe_concurrency: u16,
    /// Allow references to Secrets in other namespaces. Anyone who can create Machines can then use every Secret
    /// that the operator can read.
    #[arg(long, env = "NIO_ALLOW_CROSS_NAMESPACE_SECRETS", value_name = "BOOL", default_value_t = false, action = clap::ArgAction::Set)]
    allow_cross_namespace_secrets: bool,
    /// Allow `file` URLs, which give access to the operator's file system.
    #[arg(long, env = "NIO_ALLOW_FILE_URLS", value_name = "BOOL", default_value_t = false, action = clap::ArgAction::Set)]
    allow_file_urls: bool,
    /// Let hosts download store paths from their own binary caches.
    #[arg(long, env = "NIO_SUBSTITUTE", value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    substitute: bool,

    #[command(flatten, next_help_heading = "Network boot options")]
    pub(crate) boot: super::netboot::Arguments,
}

impl Arguments {
    /// Returns the namespace of the operator's own objects.
    pub(super) fn namespace<'a>(&'a self, client: &'a kube::Client) -> &'a str {
        self.namespace
            .as_deref()
            .unwrap_or(client.default_namespace())
    }

    /// What concerns the machine layer.
    pub(crate) fn machines(&self) -> nico_machines::Settings {
        nico_machines::Settings {
            machines: nico_machines::machine::Settings {
                discovery_interval: self.machine_discovery_interval,
                hardware_scan_interval: self.hardware_scan_interval,
                probe_concurrency: usize::from(self.probe_concurrency),
                ..Default::default()
            },
            configurations: nico_machines::configuration::Settings {
                base_path: self.base_path(),
                reconcile_interval: self.config_reconcile_interval,
                apply_timeout: self.nixos_apply_timeout,
                backoff: self.backoff(),
                allow_file_urls: self.allow_file_urls,
                substitute_on_destination: self.substitute,
                keep_unused_mirrors: self.keep_unused_mirrors,
                evaluation_memory: self.eval_memory,
                build_on: self.build_on.into(),
                installations: usize::from(self.install_concurrency),
                installer_package: self.installer_package.clone(),
                garbage_collection: self.collect_garbage.into(),
                ..Default::default()
            },
            allow_cross_namespace_secrets: self.allow_cross_namespace_secrets,
        }
    }

    /// What concerns the cluster layer.
    pub(crate) fn clusters(&self) -> nico_clusters::Settings {
        nico_clusters::Settings {
            default_git_repo: self.default_git_repo.clone(),
            allow_file_urls: self.allow_file_urls,
            allow_cross_namespace_secrets: self.allow_cross_namespace_secrets,
            source_interval: self.config_reconcile_interval,
            ..Default::default()
        }
    }

    /// What concerns backups and restores.
    pub(crate) fn backups(&self) -> nico_backups::Settings {
        nico_backups::Settings {
            directory: match self.backup_directory.clone() {
                Some(directory) => Directory::Durable(directory),
                None => Directory::Cache(self.base_path().join("etcd-backups")),
            },
            allow_cross_namespace_secrets: self.allow_cross_namespace_secrets,
        }
    }

    fn base_path(&self) -> PathBuf {
        let configured = self.base_config_path.clone();
        configured.unwrap_or_else(|| "/var/lib/nico".into())
    }

    fn backoff(&self) -> Backoff {
        Backoff {
            base: self.retry_base_delay,
            max: self.retry_max_delay,
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum BuildOn {
    Operator,
    Target,
}

impl From<BuildOn> for nico_machines::configuration::BuildOn {
    fn from(place: BuildOn) -> Self {
        match place {
            BuildOn::Operator => Self::Operator,
            BuildOn::Target => Self::Target,
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
enum CollectGarbage {
    Own,
    All,
    None,
}

impl From<CollectGarbage> for nico_machines::configuration::GarbageCollection {
    fn from(paths: CollectGarbage) -> Self {
        match paths {
            CollectGarbage::Own => Self::Own,
            CollectGarbage::All => Self::All,
            CollectGarbage::None => Self::Disabled,
        }
    }
}

/// A size in bytes, with the suffixes of Kubernetes quantities. With less than the least, Nix does
/// not even start.
fn memory(text: &str) -> Result<u64, String> {
    const LEAST: u64 = 128 << 20;
    nico_objects::quantity::number(text)
        .filter(|bytes| (LEAST as f64..i64::MAX as f64).contains(bytes))
        .map(|bytes| bytes as u64)
        .ok_or_else(|| {
            "expected a size of at least 128Mi, in bytes or with the suffix Ki, Mi, Gi, k, M or G"
                .to_owned()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_of_memory_is_bytes_or_has_a_suffix() {
        assert_eq!(memory("4Gi"), Ok(4 << 30));
        assert_eq!(memory("1.5Gi"), Ok(1536 << 20));
        assert_eq!(memory("200M"), Ok(200_000_000));
        assert_eq!(memory("1073741824"), Ok(1 << 30));
        for bad in ["", "4", "1Mi", "4GB", "-4Gi", "4 Gi", "99999999999999Gi"] {
            assert!(memory(bad).is_err(), "{bad}");
        }
    }
}
