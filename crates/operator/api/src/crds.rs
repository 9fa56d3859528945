//! All CustomResourceDefinitions, generated from the types of this crate.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, JSON,
};
use kube::CustomResourceExt;
use serde_json::json;

use crate::{
    EtcdBackup, EtcdRestore, GitSync, KubernetesCluster, Machine, MachineOperation,
    NixosConfiguration,
};

/// Returns every CustomResourceDefinition with its file name under `crds/`.
pub fn all() -> Vec<(&'static str, CustomResourceDefinition)> {
    vec![
        ("machine.yaml", Machine::crd()),
        ("nixosconfiguration.yaml", NixosConfiguration::crd()),
        (
            "kubernetescluster.yaml",
            with_unobserved_status(KubernetesCluster::crd()),
        ),
        ("machineoperation.yaml", MachineOperation::crd()),
        ("etcdbackup.yaml", EtcdBackup::crd()),
        ("etcdrestore.yaml", EtcdRestore::crd()),
    ]
}

/// Gives a new object a status that describes no generation. Helm and Flux take an object without a status for ready.
fn with_unobserved_status(mut crd: CustomResourceDefinition) -> CustomResourceDefinition {
    let schemas = crd
        .spec
        .versions
        .iter_mut()
        .filter_map(|it| it.schema.as_mut());
    let roots = schemas.filter_map(|it| it.open_api_v3_schema.as_mut()?.properties.as_mut());
    for status in roots.filter_map(|fields| fields.get_mut("status")) {
        status.default = Some(JSON(json!({"observedGeneration": -1})));
    }
    crd
}

/// Returns the CustomResourceDefinitions that `nico server` installs in addition to [`all`].
pub fn server_only() -> Vec<(&'static str, CustomResourceDefinition)> {
    vec![("gitsync.yaml", GitSync::crd())]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn schema(crd: &CustomResourceDefinition) -> Value {
        let version = &crd.spec.versions[0];
        serde_json::to_value(
            version
                .schema
                .as_ref()
                .unwrap()
                .open_api_v3_schema
                .as_ref()
                .unwrap(),
        )
        .unwrap()
    }

    /// Collects the paths of all fields without a description. Built-in Kubernetes types supply
    /// their own descriptions.
    fn undescribed_fields(schema: &Value, path: &str, found: &mut Vec<String>) {
        for (name, property) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            if property["description"].as_str().is_none_or(str::is_empty) {
                found.push(path.clone());
            }
            undescribed_fields(property, &path, found);
            undescribed_fields(&property["items"], &path, found);
        }
    }

    #[test]
    fn every_field_is_described() {
        let mut found = vec![];
        for (_, crd) in all().into_iter().chain(server_only()) {
            let schema = schema(&crd);
            for part in ["spec", "status"] {
                let path = format!("{}.{part}", crd.spec.names.kind);
                undescribed_fields(&schema["properties"][part], &path, &mut found);
            }
        }
        assert_eq!(found, Vec::<String>::new());
    }

    /// Kubernetes warns about a format that it does not know, such as `uint32`, whenever the CRD is applied.
    #[test]
    fn kubernetes_knows_every_format() {
        for (file, crd) in all().into_iter().chain(server_only()) {
            for rest in schema(&crd).to_string().split(r#""format":""#).skip(1) {
                let (format, _) = rest.split_once('"').unwrap();
                assert!(
                    ["date-time", "int32", "int64"].contains(&format),
                    "{file}: {format}"
                );
            }
        }
    }

    #[test]
    fn every_kind_has_its_short_names_and_a_status() {
        let short_names: Vec<_> = all()
            .iter()
            .map(|(_, crd)| {
                crd.spec
                    .names
                    .short_names
                    .clone()
                    .unwrap_or_default()
                    .join(",")
            })
            .collect();
        assert_eq!(
            short_names,
            ["mach", "nixconf", "kcluster,k8scluster", "machop", "", ""]
        );
        for (_, crd) in all() {
            assert!(
                crd.spec.versions[0]
                    .subresources
                    .as_ref()
                    .unwrap()
                    .status
                    .is_some()
            );
        }
    }

    #[test]
    fn defaults_of_the_specs_are_in_the_schema() {
        let [machine, configuration, cluster, ..] = &all()[..] else {
            panic!("fewer than three kinds")
        };
        let machine = &schema(&machine.1)["properties"]["spec"]["properties"];
        assert_eq!(
            (
                &machine["sshUser"]["default"],
                &machine["sshPort"]["default"]
            ),
            (&"root".into(), &22.into())
        );
        let configuration = &schema(&configuration.1)["properties"]["spec"]["properties"];
        assert_eq!(configuration["ref"]["default"], "main");
        assert_eq!(configuration["fullInstall"]["default"], false);
        let cluster = &schema(&cluster.1)["properties"]["spec"]["properties"];
        assert_eq!(cluster["installMode"]["default"], "Auto");
        let rollout = &cluster["rollout"]["properties"];
        assert_eq!(rollout["maxUnavailableWorkers"]["default"], 1);
        assert_eq!(rollout["nodeReadyTimeout"]["default"], "600s");
    }
}
