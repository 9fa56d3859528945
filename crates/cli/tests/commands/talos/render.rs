//! `render`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::lab::Lab;

#[tokio::test]
async fn rendered_files_are_what_a_node_is_sent_and_need_no_node() {
    let lab = Lab::new("1.12", 1, 1).await;
    lab.edit("talos/patches/sysctls.yaml", "1024", "2048");
    lab.nico("render out")
        .await
        .has(0, &["out/sandbox-cp-1.yaml out/sandbox-worker-1.yaml"]);
    assert_eq!(lab.talos.calls(), []);
    let read = |file: &str| fs::read_to_string(lab.path(file)).unwrap();
    assert_eq!(read("out/.gitignore"), "*\n");
    let mode = lab
        .path("out/sandbox-cp-1.yaml")
        .metadata()
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
    lab.nico("apply --yes").await.has(0, &[]);
    for node in lab.talos.nodes() {
        assert!(node.configuration == Some(read(&format!("out/sandbox-{}.yaml", node.name))));
    }

    lab.nico("render old --node WORKER-1 --talos-version 1.11.6")
        .await
        .has(0, &[])
        .lacks("cp-1");
    assert!(!read("old/sandbox-worker-1.yaml").contains("LinkConfig"));
    lab.patch(
        "new",
        "{apiVersion: v1alpha1, kind: SysctlConfig, params: {a: b}}",
    );
    lab.nico("render out").await.has(
        1,
        &["talos/patches/new.yaml:1: SysctlConfig requires Talos 1.14"],
    );
}
