//! Recognizes the updates that only move a time forward. They are nearly all that an idle server would write to its disk.

use serde_json::Value;

const TIMES: [(&str, &[&str]); 2] = [
    ("coordination.k8s.io/leases/", &["/spec/renewTime"]),
    (
        "nio.homystack.com/machines/",
        &["/status/lastSeenTime", "/status/lastHardwareScanTime"],
    ),
];

pub(super) fn is_heartbeat(key: &str, old: &[u8], new: &[u8]) -> bool {
    let times = TIMES.iter().find(|it| key.starts_with(it.0));
    times.is_some_and(|(_, times)| {
        old == new || without(times, old).is_some_and(|old| Some(old) == without(times, new))
    })
}

fn without(times: &[&str], object: &[u8]) -> Option<Value> {
    let mut object: Value = serde_json::from_slice(object).ok()?;
    for time in times {
        object.pointer_mut(time).map(Value::take);
    }
    // Managers are ordered by the time of their last write.
    if let Some(Value::Array(managers)) = object.pointer_mut("/metadata/managedFields") {
        for manager in &mut *managers {
            manager.get_mut("time").map(Value::take);
        }
        managers.sort_by_cached_key(Value::to_string);
    }
    Some(object)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_value_of_a_known_time_may_be_lost() {
        let old = r#"{"metadata": {"managedFields": [{"manager": "a", "time": 1}, {"manager": "b", "time": 2}]},
            "spec": {"renewTime": 3, "holderIdentity": 4}, "status": {"lastSeenTime": 5}}"#;
        let [lease, machine] = TIMES.map(|it| it.0);
        for (key, from, to, expected) in [
            (lease, "3", "9", true),
            (lease, "4", "9", false),
            (machine, "5", "9", true),
            (machine, "3", "9", false),
            (machine, "5", r#"5, "lastHardwareScanTime": 5"#, false),
            (
                machine,
                r#"a", "time": 1}, {"manager": "b"#,
                r#"b", "time": 9}, {"manager": "a"#,
                true,
            ),
            (machine, r#""b""#, r#""c""#, false),
            ("/secrets/", "1", "1", false),
        ] {
            assert_eq!(
                is_heartbeat(key, old.as_bytes(), old.replace(from, to).as_bytes()),
                expected,
                "{key} {to}"
            );
        }
    }
}
