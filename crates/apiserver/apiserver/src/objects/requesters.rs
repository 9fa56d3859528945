//! Requesters of CertificateSigningRequests.

use serde_json::{Value, json};

use crate::identity::Identity;

/// A new request says who made it, whatever it claims itself.
pub(crate) fn note_requester(request: &mut Value, who: &Identity) {
    let Some(spec) = request["spec"].as_object_mut() else {
        return;
    };
    for field in ["username", "uid", "groups", "extra"] {
        spec.shift_remove(field);
    }
    spec.insert("username".to_owned(), who.user.as_str().into());
    if !who.uid.is_empty() {
        spec.insert("uid".to_owned(), who.uid.as_str().into());
    }
    if !who.groups.is_empty() {
        spec.insert("groups".to_owned(), json!(who.groups));
    }
    if !who.extra.is_empty() {
        spec.insert("extra".to_owned(), json!(who.extra));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_asks_in_the_name_of_others() {
        let mut request = json!({"spec": {"username": "root", "uid": "0", "extra": {"a": ["b"]}}});
        let who = Identity {
            user: "anna".to_owned(),
            groups: vec!["crew".to_owned()],
            ..Identity::default()
        };
        note_requester(&mut request, &who);
        let expected = json!({"spec": {"username": "anna", "groups": ["crew"]}});
        assert_eq!(request, expected);
    }
}
