//! The example of the page about the crates.

#[test]
#[rustfmt::skip]
fn the_example_is_compiled_and_works() {
    use nico_api::kubernetes_cluster::Phase;
    use nico_api::{KubernetesClusterSpec, Machine, MachineSpec};

    // End a struct expression with a default, or with the result of `new`.
    let address = Some("10.0.0.21".to_owned());
    let machine = Machine::new("w-01", MachineSpec { ip_address: address, ..MachineSpec::default() });

    // Or deserialize the type, which also applies the defaults of its CRD.
    let spec: KubernetesClusterSpec = serde_json::from_str(r#"{"controlPlane": {"machines": ["cp-01"]}}"#).unwrap();

    // End a pattern with `..`, and a match with `_`.
    let MachineSpec { ip_address, .. } = machine.spec;
    let color = |phase| match phase {
        Phase::Ready => "green",
        Phase::Failed => "red",
        _ => "gray",
    };

    assert_eq!((ip_address.as_deref(), color(Phase::Stopped)), (Some("10.0.0.21"), "gray"));
    assert_eq!(spec.control_plane.named_machines().unwrap(), ["cp-01"]);
    let example = include_str!("../../../../../docs/develop/rust-api.md").split("```").find_map(|it| it.strip_prefix("rust\n"));
    assert!(include_str!("rust_api.rs").replace("\n    ", "\n").contains(example.unwrap()));
}
