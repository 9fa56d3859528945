//! Evaluates the systems of a cluster that is about to be adopted.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use kube::{Api, Client, ResourceExt};
use nico_api::names::{CommitId, GitUrl};
use nico_api::{KubernetesCluster, NixosConfigurationSpec};

use crate::error::Error;
use crate::evaluate::{Job, Systems};
use crate::source::{Repository, Sources, Target};

/// Returns the store path of each machine's system in `commit`. As for any adopted cluster, no file is added to the
/// flake.
///
/// # Errors
/// If the commit cannot be fetched, or a system does not evaluate.
pub async fn systems_to_adopt(
    client: &Client,
    cluster: &KubernetesCluster,
    machines: &[&str],
    (url, commit): (&GitUrl, &CommitId),
) -> Result<BTreeMap<String, String>, Error> {
    let secrets = Api::namespaced(client.clone(), &cluster.namespace().unwrap_or_default());
    let credentials = cluster.spec.credentials_ref.as_ref();
    let mut repository =
        Repository::new(&secrets, url.as_str(), credentials, BTreeSet::new()).await?;
    repository.recurse_submodules = cluster.spec.recurse_submodules;
    let mut sources = Sources::new(Target::Reference(commit.to_string()), url.is_file()).await?;
    let checkout = sources.fetch(&repository, commit).await?;
    let specs = Vec::from_iter(machines.iter().map(|machine| NixosConfigurationSpec {
        git_repo: Some(url.to_string()),
        flake: format!("#{machine}"),
        configuration_subdir: cluster.spec.configuration_subdir.clone(),
        ..NixosConfigurationSpec::default()
    }));
    let jobs = machines.iter().zip(&specs).map(|(machine, spec)| {
        let checkout = Rc::clone(&checkout);
        ((*machine).to_owned(), Job { spec, checkout })
    });
    let (mut systems, jobs) = (Systems::new(), jobs.collect());
    let evaluated = systems.evaluate(&sources.checkouts, &jobs).await?;
    let paths = evaluated.into_iter().map(|(machine, system)| match system {
        Ok(system) => Ok((machine, system.path)),
        Err(error) => Err(Error::Other(format!(
            "cannot evaluate nixosConfigurations.{machine} of commit {}: {error}",
            commit.short()
        ))),
    });
    paths.collect()
}
