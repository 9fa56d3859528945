//! Tests a sandbox host that builds its own system from a derivation that the operator evaluated.

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use nico_api::log;
use nico_api::nixos_configuration::conditions::BUILT;
use nico_machines::configuration::BuildOn;
use serde_json::json;

use crate::support::lab::Lab;
use crate::support::message;

#[tokio::test(flavor = "multi_thread")]
async fn a_host_builds_its_own_system_and_reports_build_errors() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator_with(|settings| {
        settings.configurations.build_on = BuildOn::Target;
    });
    cluster.configuration("web", "m", json!({})).await;
    let status = cluster
        .wait_for_reason("web", "Applied")
        .await
        .status
        .unwrap();
    let system = status.system_path.unwrap();
    assert_eq!(lab.on_host("readlink -f /run/current-system"), system);
    assert_eq!(lab.activations(), ["one"]);
    let secrets = Api::<Secret>::default_namespaced(cluster.client.clone());
    let name = log::build_secret_name(&cluster.configurations().get("web").await.unwrap());
    let secret = secrets.get(&name).await.unwrap();
    let (built, stored) = log::read_build(&secret).unwrap();
    assert!(
        built == system && stored.contains("building '"),
        "{built}: {stored}"
    );
    let on_operator = cluster.base_path().join("store").join(&system[1..]);
    assert!(!on_operator.exists(), "the operator built {system}");

    let path = cluster.repository.path().join("hosts/flake.nix");
    let flake = std::fs::read_to_string(path).unwrap();
    let broken = flake.replace("/bin/chmod +x", "echo no such luck >&2; exit 1 #");
    cluster.repository.write("hosts/flake.nix", &broken);
    cluster.repository.commit();
    let failed = cluster.wait_for_reason("web", "BuildFailed").await;
    let text = message(&failed, BUILT);
    assert!(!text.contains("no such luck"), "{text}");
    let stored = cluster.message_with_log(&failed, BUILT).await;
    assert!(stored.contains("no such luck"), "{stored}");
    assert_eq!(lab.activations().len(), 1);
}
