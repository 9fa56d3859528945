//! CustomResourceDefinitions: accepted names and conditions.

use nico_objects::definitions::{self, Approval, is_established};
use serde_json::{Value, json};

use super::conditions::{is_true, set_condition};
use super::values::{items, put, set_default, text};
use super::webhook_clients;

/// A field of `spec.names` that says what another definition of the group has already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    field: &'static str,
    taken: Vec<String>,
}

impl Conflict {
    fn reason(&self) -> &'static str {
        match self.field {
            "plural" => "PluralConflict",
            "singular" => "SingularConflict",
            "shortNames" => "ShortNamesConflict",
            "kind" => "KindConflict",
            _ => "ListKindConflict",
        }
    }

    fn message(&self) -> String {
        let taken = self.taken.iter();
        let taken: Vec<String> = taken
            .map(|name| format!("{name:?} is already in use"))
            .collect();
        match &taken[..] {
            [single] => single.clone(),
            several => format!("[{}]", several.join(", ")),
        }
    }
}

/// The names of a definition that others of its group have.
pub(crate) fn conflicting_names(crd: &Value, others: &[&Value]) -> Vec<Conflict> {
    let names = &crd["spec"]["names"];
    let accepted: Vec<&Value> = others
        .iter()
        .filter(|other| other["spec"]["group"] == crd["spec"]["group"])
        .map(|other| &other["status"]["acceptedNames"])
        .collect();
    let resource_taken = |name: &Value| {
        accepted.iter().any(|other| {
            let short = items(&other["shortNames"]).any(|short| short == name);
            short || other["plural"] == *name || other["singular"] == *name
        })
    };
    let kind_taken = |name: &Value| {
        let same = |other: &&Value| other["kind"] == *name || other["listKind"] == *name;
        accepted.iter().any(same)
    };
    let conflict = |field: &'static str| {
        let said = match &names[field] {
            Value::Array(list) => list.as_slice(),
            name => std::slice::from_ref(name),
        };
        let is_taken = |name: &&Value| match field {
            "kind" | "listKind" => kind_taken(name),
            _ => resource_taken(name),
        };
        let said = said.iter().filter(|name| !text(name).is_empty());
        let taken: Vec<String> = said
            .filter(is_taken)
            .map(|name| text(name).to_owned())
            .collect();
        (!taken.is_empty()).then_some(Conflict { field, taken })
    };
    ["plural", "singular", "shortNames", "kind", "listKind"]
        .into_iter()
        .filter_map(conflict)
        .collect()
}

/// Whether the names of a definition were found free.
pub(crate) fn names_accepted(crd: &Value) -> bool {
    is_true(&crd["status"], "NamesAccepted")
}

/// Says in the status whether the community has approved a definition in one of its groups.
pub(crate) fn tell_approval(crd: &mut Value, now: &str) {
    let Some((state, message)) = definitions::approval(crd) else {
        return;
    };
    let (status, reason) = match state {
        Approval::Given => ("True", "ApprovedAnnotation"),
        Approval::Refused => ("False", "UnapprovedAnnotation"),
        Approval::Missing => ("False", "MissingAnnotation"),
        Approval::Invalid => ("False", "InvalidAnnotation"),
    };
    let condition = json!({
        "type": "KubernetesAPIApprovalPolicyConformant",
        "status": status, "reason": reason, "message": message,
    });
    set_condition(&mut crd["status"], condition, now);
}

/// Says in the status which names are accepted, and whether the kind is served. What is
/// established stays so.
pub(crate) fn judge_names(crd: &mut Value, conflicts: &[Conflict], now: &str) {
    let mut accepted = crd["spec"]["names"].clone();
    for conflict in conflicts {
        let was = crd["status"]["acceptedNames"].get(conflict.field).cloned();
        put(&mut accepted, conflict.field, was);
    }
    for required in ["plural", "kind"] {
        set_default(&mut accepted, required, "".into());
    }
    put(&mut crd["status"], "acceptedNames", Some(accepted));
    // Of several conflicts the last one is told.
    let conflict = conflicts.last();
    let names = match conflict {
        None => ("True", "NoConflicts", "no conflicts found".to_owned()),
        Some(conflict) => ("False", conflict.reason(), conflict.message()),
    };
    let authority = &crd["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"];
    let established = if is_established(crd) {
        None
    } else if conflict.is_some() {
        Some(("False", "NotAccepted", "not all names are accepted"))
    } else if webhook_clients::authority_problem(authority).is_some() {
        let message = "The conversion webhook CABundle is invalid";
        Some(("False", "InvalidCABundle", message))
    } else {
        let message = "the initial names have been accepted";
        Some(("True", "InitialNamesAccepted", message))
    };
    let mut set = |kind: &str, (status, reason, message): (&str, &str, &str)| {
        let condition = json!({
            "type": kind, "status": status, "reason": reason, "message": message,
        });
        set_condition(&mut crd["status"], condition, now);
    };
    set("NamesAccepted", (names.0, names.1, &names.2));
    if let Some(established) = established {
        set("Established", established);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn definition(plural: &str, short: &str) -> Value {
        let mut crd = json!({"spec": {"group": "example.com", "names": {
            "plural": plural, "singular": plural, "kind": plural, "listKind": plural,
            "shortNames": [short],
        }}});
        definitions::before_create(&mut crd);
        crd
    }

    #[test]
    fn a_short_name_that_is_taken_is_not_accepted() {
        let mut first = definition("firsts", "f");
        assert!(conflicting_names(&first, &[&definition("others", "f")]).is_empty());
        judge_names(&mut first, &[], "now");
        assert!(names_accepted(&first));
        let mut second = definition("seconds", "f");
        let conflicts = conflicting_names(&second, &[&first]);
        judge_names(&mut second, &conflicts, "now");
        assert!(!names_accepted(&second) && !is_established(&second));
        let told = &second["status"]["conditions"][0];
        assert_eq!(told["reason"], "ShortNamesConflict");
        assert_eq!(told["message"], r#""f" is already in use"#);
        let accepted = &second["status"]["acceptedNames"];
        assert_eq!(
            (&accepted["kind"], accepted.get("shortNames")),
            (&json!("seconds"), None)
        );
    }

    #[test]
    fn what_is_established_is_served_whatever_names_it_is_given_later() {
        let mut first = definition("firsts", "f");
        judge_names(&mut first, &[], "now");
        let mut second = definition("seconds", "s");
        judge_names(&mut second, &[], "now");
        second["spec"]["names"]["shortNames"] = json!(["firsts", "t", "f"]);
        let conflicts = conflicting_names(&second, &[&first]);
        judge_names(&mut second, &conflicts, "later");
        assert!(!names_accepted(&second) && is_established(&second));
        assert_eq!(
            second["status"]["acceptedNames"]["shortNames"],
            json!(["s"])
        );
        assert_eq!(
            second["status"]["conditions"][0]["message"],
            r#"["firsts" is already in use, "f" is already in use]"#
        );
    }

    #[test]
    fn a_definition_whose_webhook_has_no_authority_is_not_served() {
        let mut crd = definition("firsts", "f");
        crd["spec"]["conversion"] = json!({"strategy": "Webhook", "webhook": {"clientConfig": {
            "url": "https://example.com", "caBundle": "eA=="}}});
        judge_names(&mut crd, &[], "now");
        assert!(names_accepted(&crd) && !is_established(&crd));
        assert_eq!(crd["status"]["conditions"][1]["reason"], "InvalidCABundle");
    }

    #[test]
    fn groups_of_the_community_tell_their_approval() {
        let url = "https://github.com/kubernetes/kubernetes/pull/1";
        for (group, said, expected) in [
            ("example.com", "", None),
            ("x.k8s.io", url, Some(("True", "ApprovedAnnotation"))),
            (
                "kubernetes.io",
                "unapproved, for now",
                Some(("False", "UnapprovedAnnotation")),
            ),
            ("x.k8s.io", "", Some(("False", "MissingAnnotation"))),
            ("x.k8s.io", "yes", Some(("False", "InvalidAnnotation"))),
        ] {
            let mut crd = definition("firsts", "f");
            crd["spec"]["group"] = group.into();
            crd["metadata"]["annotations"] = json!({"api-approved.kubernetes.io": said});
            tell_approval(&mut crd, "now");
            let told = items(&crd["status"]["conditions"]).next();
            let told = told.map(|it| (text(&it["status"]), text(&it["reason"])));
            assert_eq!(told, expected, "{group} {said}");
        }
    }

    #[test]
    fn of_several_conflicts_the_last_is_told() {
        let mut first = definition("firsts", "f");
        judge_names(&mut first, &[], "now");
        let mut second = definition("firsts", "f");
        let conflicts = conflicting_names(&second, &[&first]);
        judge_names(&mut second, &conflicts, "now");
        let conditions = &second["status"]["conditions"];
        assert_eq!(conditions[0]["reason"], "ListKindConflict");
        assert_eq!(conditions[1]["reason"], "NotAccepted");
    }

    #[test]
    fn names_of_other_groups_do_not_matter() {
        let mut first = definition("firsts", "f");
        first["spec"]["group"] = "example.org".into();
        judge_names(&mut first, &[], "now");
        assert!(conflicting_names(&definition("firsts", "f"), &[&first]).is_empty());
    }
}
