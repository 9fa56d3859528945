//! Chooses the cluster that `nico init` creates or extends, and the changes to its manifests. No I/O.

use std::path::Path;

use kube::ResourceExt;
use nico_api::names::GitUrl;
use nico_api::{KubernetesCluster, Machine, labels};
use serde_json::json;

use super::manifests::{Manifests, listed_machines};
use super::{Options, file_url, roles};
use crate::error::Error;

/// The name of a cluster for which the user chooses none.
const DEFAULT_CLUSTER: &str = "home";

/// The cluster that is created or extended.
pub(super) struct Target {
    pub(super) name: String,
    pub(super) url: GitUrl,
    /// The cluster and the path of its file, if the manifests have it already.
    pub(super) existing: Option<(String, KubernetesCluster)>,
    /// The Secret that the manifests already name for `url`.
    pub(super) credentials: Option<String>,
    /// The machines that other clusters in the manifests list.
    pub(super) taken: Vec<String>,
}

impl Target {
    pub(super) fn choose(
        manifests: &Manifests,
        directory: &Path,
        options: &Options,
        namespace: &str,
        notes: &mut Vec<String>,
    ) -> Result<Self, Error> {
        let mut others = manifests.clusters()?;
        let name = match (&options.cluster, &others[..]) {
            (Some(name), _) => name.clone(),
            (None, [(_, only)]) => only.name_any(),
            (None, all)
                if all.is_empty() || all.iter().any(|(_, it)| it.name_any() == DEFAULT_CLUSTER) =>
            {
                DEFAULT_CLUSTER.to_owned()
            }
            (None, _) => {
                let message = "cannot choose a cluster: the manifests have several; use --cluster";
                return Err(Error::Refused(message.to_owned()));
            }
        };
        let existing = others
            .extract_if(.., |(_, it)| it.name_any() == name)
            .next();
        let given = options.repository.as_ref().map(GitUrl::to_string);
        let mut url = given.clone();
        if let Some((path, cluster)) = &existing {
            if cluster.spec.adopted {
                return Err(Error::Refused(format!(
                    "cannot extend cluster {name}: it is adopted, so its flake is yours and NICO generates no files \
                     for it; edit the flake and {path} yourself"
                )));
            }
            if let Some(own) = cluster.namespace().filter(|it| it != namespace) {
                return Err(Error::Refused(format!(
                    "cannot extend cluster {name}: {path} puts it in another namespace; use --namespace {own}"
                )));
            }
            url = cluster.spec.git_repo.clone().or(url);
            if given.is_some() && given != url {
                notes.push(format!(
                    "TO DO in {path}: gitRepo differs from --repository and was kept; to use the new URL, change \
                     gitRepo and the Git remote, and run this command again"
                ));
            }
        }
        let url = url.or_else(|| others.iter().find_map(|(_, it)| it.spec.git_repo.clone()));
        let url = url.unwrap_or_else(|| file_url(directory));
        let model = (existing.iter().chain(&others))
            .find(|(_, it)| it.spec.git_repo.as_ref() == Some(&url));
        Ok(Self {
            credentials: model.and_then(|(_, it)| Some(it.spec.credentials_ref.clone()?.name)),
            url: url
                .parse::<GitUrl>()
                .map_err(|it| Error::Refused(it.to_string()))?,
            taken: others
                .iter()
                .flat_map(|(_, it)| listed_machines(it))
                .collect(),
            name,
            existing,
        })
    }

    /// Returns the name of the Secret with the Git credentials.
    pub(super) fn secret(&self) -> String {
        (self.credentials.clone()).unwrap_or_else(|| format!("{}-git", self.name))
    }

    /// Adds the cluster or its new members to the manifests. Returns what the user has to edit by hand.
    pub(super) fn edit(
        &self,
        manifests: &mut Manifests,
        options: &Options,
        machines: &[Machine],
        branch: &str,
    ) -> Result<Vec<String>, Error> {
        let mut tasks = Vec::new();
        if let Some(from) = &options.promote_from {
            if self.existing.is_some() {
                return Err(Error::Refused(format!(
                    "the cluster {} exists; add `promotion: {{from: {from}}}` to its spec",
                    self.name
                )));
            }
            if manifests.cluster(from)?.is_none() {
                return Err(Error::Refused(format!(
                    "cannot promote from {from}: the manifests have no such cluster"
                )));
            }
        }
        if let Some(cluster) = &self.existing {
            let mut unlisted = options.control_plane.clone();
            unlisted.retain(|name| !listed_machines(&cluster.1).contains(name));
            roles::check_names(&unlisted, machines)?;
            // A machine that has a manifest but is not a member was left out on purpose, unless the user names it.
            let new = manifests.missing(machines);
            let joins = |it: &&Machine| {
                it.label(labels::CLUSTER).is_none()
                    && (!options.add.is_empty()
                        || new.contains(it)
                        || unlisted.contains(&it.name_any()))
            };
            for machine in machines.iter().filter(joins) {
                tasks.extend(manifests.add_member(cluster, machine, &options.control_plane));
            }
            if options.login.is_some() && self.credentials.is_none() {
                tasks.extend(manifests.add_credentials(cluster, &self.secret()));
            }
        } else {
            let mut source = json!({"gitRepo": self.url.as_str(), "ref": branch});
            if options.login.is_some() || self.credentials.is_some() {
                source["credentialsRef"] = json!({"name": self.secret()});
            }
            if let Some(from) = &options.promote_from {
                source["promotion"] = json!({"from": from, "soakTime": "24h"});
            }
            manifests.add_cluster(&self.name, source, machines, &options.control_plane)?;
        }
        manifests.add_machines(machines);
        Ok(tasks)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn an_adopted_cluster_is_not_extended() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        fs::create_dir(directory.join("manifests")).unwrap();
        let options = Options {
            encryption: None,
            cluster: None,
            promote_from: None,
            repository: None,
            login: None,
            add: Vec::new(),
            control_plane: Vec::new(),
            distribution: None,
            endpoint: None,
            ask: None,
            authorized_keys: Vec::new(),
            nixpkgs: String::new(),
            disko: String::new(),
        };
        for adopted in [false, true] {
            let mut cluster = json!(KubernetesCluster::default());
            cluster["metadata"] = json!({"name": "lab"});
            cluster["spec"]["adopted"] = json!(adopted);
            fs::write(
                directory.join("manifests/cluster.yaml"),
                cluster.to_string(),
            )
            .unwrap();
            let manifests = Manifests::read(directory).unwrap();
            let target =
                Target::choose(&manifests, directory, &options, "default", &mut Vec::new());
            let refusal = target.err().map(|it| it.to_string().contains("is adopted"));
            assert_eq!(refusal, adopted.then_some(true));
        }
    }
}
