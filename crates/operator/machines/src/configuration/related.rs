//! Finds the outputs of a source tree that other configurations will need, so that they can be
//! evaluated together. Performs no I/O.

use std::collections::BTreeSet;

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::names::FlakeAttribute;
use nico_api::nixos_configuration::{AdditionalFile, ValueType};

use super::desired::{Desired, Purpose, Request};

/// Returns the outputs that other configurations will request from the tree that `configuration` is
/// about to evaluate. These configurations have the same source and flake files, and have not yet
/// finished an attempt for the commit.
///
/// The result is only a prediction: a push or a change to a spec or Secret can invalidate it.
pub(super) fn outputs<'a>(
    configuration: &NixosConfiguration,
    desired: &Desired,
    all: impl IntoIterator<Item = &'a NixosConfiguration>,
) -> BTreeSet<FlakeAttribute> {
    let files = tree_files(configuration);
    if desired.request.purpose == Purpose::Remove || files.clone().any(is_machine_specific) {
        return BTreeSet::new();
    }
    // Secrets with the same name in different namespaces can have different contents.
    let is_shared = |other: &NixosConfiguration| {
        files.clone().all(|file| file.secret_ref.is_none())
            || other.namespace() == configuration.namespace()
    };
    all.into_iter()
        .filter(|other| other.uid() != configuration.uid())
        .filter(|other| other.metadata.deletion_timestamp.is_none())
        .filter(|other| !has_finished(other, desired.commit.as_str()))
        .filter(|other| is_shared(other) && files.clone().eq(tree_files(other)))
        .filter_map(|other| Request::read(other, Purpose::Install).ok())
        .filter(|request| {
            let same = &desired.request;
            request.repository == same.repository
                && request.directory == same.directory
                && request.submodules == same.submodules
                && (request.reference == same.reference
                    || request.reference == desired.commit.as_str())
        })
        .map(|request| request.attribute)
        .collect()
}

/// Returns the additional files that are added to the source tree.
fn tree_files(configuration: &NixosConfiguration) -> impl Iterator<Item = &AdditionalFile> + Clone {
    let files = configuration.spec.additional_files.iter();
    files.filter(|file| !file.is_for_host())
}

/// Returns whether a file's content differs for each machine.
fn is_machine_specific(file: &AdditionalFile) -> bool {
    file.value_type == ValueType::NixosFacter
}

/// Returns whether a configuration has already applied a commit or finished an attempt for it.
fn has_finished(configuration: &NixosConfiguration, commit: &str) -> bool {
    configuration.status.as_ref().is_some_and(|status| {
        let last = status.last_attempt.as_ref();
        let has_ended = last
            .is_some_and(|last| last.outcome.is_some() && last.commit.as_deref() == Some(commit));
        has_ended || status.applied_commit.as_deref() == Some(commit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::nixos_configuration::{Attempt, Delivery, Outcome};
    use nico_api::references::SecretKeyReference;
    use nico_api::{NixosConfigurationSpec, NixosConfigurationStatus};
    use nico_git::Credentials;

    use crate::configuration::files::Files;

    const COMMIT: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    fn configuration(
        name: &str,
        change: impl FnOnce(&mut NixosConfiguration),
    ) -> NixosConfiguration {
        let spec = NixosConfigurationSpec {
            git_repo: Some("https://git.example/a.git".to_owned()),
            reference: "main".to_owned(),
            flake: format!("#{name}"),
            ..NixosConfigurationSpec::default()
        };
        let mut configuration = NixosConfiguration::new(name, spec);
        configuration.metadata.uid = Some(name.to_owned());
        configuration.metadata.namespace = Some("default".to_owned());
        change(&mut configuration);
        configuration
    }

    fn file(path: &str, change: impl FnOnce(&mut AdditionalFile)) -> AdditionalFile {
        let mut file = AdditionalFile {
            path: path.to_owned(),
            inline: Some("x".to_owned()),
            ..AdditionalFile::default()
        };
        change(&mut file);
        file
    }

    fn from_secret(path: &str) -> AdditionalFile {
        file(path, |file| {
            file.value_type = ValueType::SecretRef;
            file.unsafe_in_nix_store = true;
            file.secret_ref = Some(SecretKeyReference {
                name: "s".to_owned(),
                ..SecretKeyReference::default()
            });
        })
    }

    /// Returns whether the output of `other` is evaluated together with that of `mine`.
    fn is_batched(mine: &NixosConfiguration, other: &NixosConfiguration) -> bool {
        let request = Request::read(mine, Purpose::Install).unwrap();
        let commit = COMMIT.parse().unwrap();
        let files = Files::default();
        let desired = Desired::new(mine, request, Credentials::Anonymous, commit, files);
        let found = outputs(mine, &desired, [mine, other]);
        let names: Vec<&str> = found.iter().map(FlakeAttribute::as_str).collect();
        assert!(names.is_empty() || names == ["other"], "{names:?}");
        !names.is_empty()
    }

    fn is_batched_if(change: impl FnOnce(&mut NixosConfiguration)) -> bool {
        is_batched(
            &configuration("mine", |_| {}),
            &configuration("other", change),
        )
    }

    #[test]
    fn outputs_of_the_same_source_are_evaluated_together() {
        assert!(is_batched_if(|_| {}));
        assert!(is_batched_if(|it| it.spec.reference = COMMIT.to_owned()));
        assert!(!is_batched_if(|it| it.spec.reference = "other".to_owned()));
        let elsewhere = Some("https://git.example/b.git".to_owned());
        assert!(!is_batched_if(|it| it.spec.git_repo = elsewhere));
        let directory = Some("hosts".to_owned());
        assert!(!is_batched_if(|it| it.spec.configuration_subdir = directory));
    }

    #[test]
    fn configurations_that_finished_the_commit_are_excluded() {
        let with = |status: NixosConfigurationStatus| is_batched_if(|it| it.status = Some(status));
        let ended = |outcome, commit: &str| NixosConfigurationStatus {
            last_attempt: Some(Attempt {
                commit: Some(commit.to_owned()),
                outcome,
                ..Attempt::default()
            }),
            ..NixosConfigurationStatus::default()
        };
        assert!(with(ended(None, COMMIT)), "the attempt is in progress");
        assert!(with(ended(Some(Outcome::Failed), "b")));
        assert!(!with(ended(Some(Outcome::Failed), COMMIT)));
        assert!(!with(NixosConfigurationStatus {
            applied_commit: Some(COMMIT.to_owned()),
            ..NixosConfigurationStatus::default()
        }));
    }

    #[test]
    fn configurations_with_different_flake_files_are_excluded() {
        let with = |files: Vec<AdditionalFile>| {
            move |it: &mut NixosConfiguration| it.spec.additional_files = files
        };
        let (mine, other) = (
            configuration("mine", with(vec![file("a", |_| {})])),
            configuration("other", with(vec![file("a", |_| {})])),
        );
        assert!(is_batched(&mine, &other));
        assert!(!is_batched(&mine, &configuration("other", |_| {})));
        // Host files are not part of the tree.
        let for_host = file("b", |file| file.deliver = Delivery::Host);
        let other = configuration("other", with(vec![for_host, file("a", |_| {})]));
        assert!(is_batched(&mine, &other));

        let report = || vec![file("a", |file| file.value_type = ValueType::NixosFacter)];
        let mine = configuration("mine", with(report()));
        assert!(!is_batched(&mine, &configuration("other", with(report()))));

        let mine = configuration("mine", with(vec![from_secret("a")]));
        let mut other = configuration("other", with(vec![from_secret("a")]));
        assert!(is_batched(&mine, &other));
        other.metadata.namespace = Some("elsewhere".to_owned());
        assert!(!is_batched(&mine, &other));
    }
}
