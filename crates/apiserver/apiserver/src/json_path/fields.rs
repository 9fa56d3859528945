//! Paths of plain fields, such as `.spec.replicas`.

use serde_json::{Value, json};

/// What a path such as `.spec.replicas` leads to.
pub(crate) fn get_path<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    segments(path).try_fold(object, |value, segment| value.get(segment))
}

/// Sets what a path such as `.spec.replicas` leads to, and makes the objects on the way.
pub(crate) fn set_path(object: &mut Value, path: &str, value: Value) {
    let mut place = object;
    for segment in segments(path) {
        if !place.is_object() {
            *place = json!({});
        }
        place = &mut place[segment];
    }
    *place = value;
}

fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split('.').filter(|segment| !segment.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_path_makes_the_way_to_it() {
        let mut object = json!({"spec": null});
        set_path(&mut object, ".spec.a.b", 1.into());
        assert_eq!(get_path(&object, ".spec.a.b"), Some(&1.into()));
        assert_eq!(get_path(&object, ".spec.x.b"), None);
    }
}
