//! Laws that hold for any values, also for those that no Talos would take.

use nico_talos_config::{Component, Configuration, Patch, compare};
use nico_yaml::Origin;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::fixtures::{control_plane, running, talos};

/// Texts that YAML could take for something else.
fn text() -> impl Strategy<Value = String> {
    let pieces = [
        " ", "\n", "\n", "\t", "\r", ":", "#", "-", "'", "\"", "\\", "a", "0", "1", ".", "e", "_",
        "x", "~", "true", "no", "null", "<<", "---", "...", "|", ">", "*", "&", "!", "%", "?", "[",
        "{", ",", "é", "\u{85}", "\u{2028}", "\u{feff}", "\0",
    ];
    prop::collection::vec(prop::sample::select(pieces.to_vec()), 0..5)
        .prop_map(|pieces| pieces.concat())
}

fn value(key: BoxedStrategy<String>) -> impl Strategy<Value = Value> {
    let scalar = prop_oneof![
        3 => text().prop_map(Value::from),
        1 => any::<bool>().prop_map(Value::from),
        1 => (-2..3i64).prop_map(Value::from),
        1 => Just(json!(0.5)),
        1 => Just(Value::Null),
    ];
    scalar.prop_recursive(3, 16, 4, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((key.clone(), inner), 0..4)
                .prop_map(|fields| fields.into_iter().collect()),
        ]
    })
}

/// One of some words.
fn word(words: &str) -> BoxedStrategy<String> {
    prop::sample::select(
        words
            .split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>(),
    )
    .boxed()
}

fn with(minor: u32, patch: &Value) -> Option<Configuration> {
    let mut configuration = control_plane(minor, "");
    configuration
        .patch(&Patch::from_value(patch, Origin::new("patch.yaml", 1)).ok()?)
        .ok()?;
    Some(configuration)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_is_written_is_read_again(texts in prop::collection::vec((text(), text()), 8), free in value(text().boxed())) {
        let sysctls: Value = texts.into_iter().collect();
        let written = with(12, &json!({"machine": {"sysctls": sysctls, "kubelet": {"extraConfig": {"a": free}}}})).unwrap();
        let read = running(&written);
        prop_assert_eq!(read.documents(), written.documents());
        prop_assert_eq!(compare(&read, &written, talos(12)), []);
        prop_assert_eq!(read.digest(), written.digest());
        prop_assert_eq!(read, written);
    }

    #[test]
    fn no_change_of_a_free_value_is_hidden(before in value(word("a b")), after in value(word("a b"))) {
        let [old, new] = [&before, &after].map(|value| with(12, &json!({"machine": {"kubelet": {"extraConfig": {"a": value}}}})).unwrap());
        prop_assert_eq!(compare(&old, &new, talos(12)).is_empty(), before == after);
        prop_assert_eq!(old.digest() == new.digest(), before == after);
    }

    #[test]
    fn values_of_the_wrong_shape_cause_no_panic_and_equal_themselves(
        place in word("machine/network/interfaces machine/registries/mirrors machine/files machine/kernel/modules machine/time \
                       machine/nodeTaints cluster/acceptedCAs cluster/discovery cluster/network/cni cluster/inlineManifests cluster/apiServer"),
        odd in value(word("interface deviceSelector vlans vlanId bond deviceSelectors routes vip ip dhcp name path \
                           endpoints overridePath crt enabled disabled registries urls authorizationConfig")),
    ) {
        let patch = place.rsplit('/').fold(odd, |inner, key| json!({key: inner}));
        if let Some(mut odd) = with(14, &patch) {
            prop_assert_eq!(compare(&running(&odd), &odd, talos(14)), []);
            let _ = (odd.validate(talos(14)), odd.addresses(), odd.hardware_addresses(), odd.vip());
            odd.set_version(Component::ApiServer, talos(34));
        }
    }
}
