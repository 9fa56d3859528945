//! Finds credentials and contradictions in the power control of a Machine.

use http::{HeaderName, HeaderValue};
use nico_api::machine::Power;
use serde_json::Value;

use crate::values::password_in_url;

pub(crate) fn invalid(power: &Value) -> Vec<(String, String)> {
    let outlets = power["outlets"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate();
    let devices = ["redfish", "http"].map(|it| (format!("spec.power.{it}"), &power[it]));
    let mut problems = vec![];
    for (path, device) in devices
        .into_iter()
        .chain(outlets.map(|(index, it)| (format!("spec.power.outlets[{index}]"), it)))
    {
        for name in [
            "address", "onURL", "offURL", "stateURL", "idURL", "onBody", "offBody",
        ] {
            problems.extend(password(&device[name], format!("{path}.{name}")));
        }
        let mut headers = device["headers"].as_object().into_iter().flatten();
        problems.extend(
            headers
                .find_map(|(name, value)| header(name, value.as_str()?))
                .map(|it| problem(format!("{path}.headers"), it)),
        );
    }
    let parsed = serde_json::from_value::<Power>(power.clone())
        .ok()
        .filter(|it| it.outlets.len() <= 8 && problems.is_empty());
    problems.extend(
        parsed
            .and_then(|it| it.contradiction())
            .map(|(field, text)| problem(format!("spec.power.{field}"), text)),
    );
    problems
}

fn problem(field: String, text: &str) -> (String, String) {
    let sentence = format!("{field} {text}");
    (field, sentence)
}

fn password(value: &Value, field: String) -> Option<(String, String)> {
    let in_query = value
        .as_str()?
        .replace("password={password}", "")
        .contains("password=");
    password_in_url(value, &field).or(in_query.then(|| {
        problem(
            field,
            "has a password; write {password}, and use credentialsRef",
        )
    }))
}

fn header(name: &str, value: &str) -> Option<&'static str> {
    if name.parse::<HeaderName>().is_err() || value.parse::<HeaderValue>().is_err() {
        return Some("has an invalid name, or a value with a line break");
    }
    (name.eq_ignore_ascii_case("authorization") && !value.contains("{token}") && !value.contains("{password}"))
        .then_some("has a credential, which anyone who can read the object can see; write {token}, and use credentialsRef")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn a_credential_or_a_contradiction_is_named_and_not_quoted() {
        for (field, value, is_valid) in [
            ("headers", json!({"Authorization": "Bearer {token}"}), true),
            ("headers", json!({"Authorization": "Bearer sesame"}), false),
            ("idURL", json!("http://a/id?password=sesame"), false),
            ("stateURL", json!("http://a/off"), false),
        ] {
            let mut plug =
                json!({"onURL": "http://a/on", "offURL": "http://a/off", "stateURL": "http://a"});
            plug[field] = value;
            let problems = super::invalid(&json!({"outlets": [plug]}));
            assert_eq!(problems.is_empty(), is_valid, "{field}");
            assert!(
                problems
                    .iter()
                    .all(|it| it.0 == format!("spec.power.outlets[0].{field}")
                        && !it.1.contains("sesame"))
            );
        }
    }
}
