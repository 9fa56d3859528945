//! Cells of quotas, roles, policies and other cluster-level kinds.

use serde_json::Value;

use crate::objects;
use crate::table::age::duration;

use super::{NONE, items, joined, length, or, text};

const UNSET: &str = "<unset>";

/// A cell of any other kind.
pub(super) fn cell(kind: &str, heading: &str, object: &Value) -> Value {
    let (spec, status) = (&object["spec"], &object["status"]);
    match (kind, heading) {
        (_, "Data") => (length(&object["data"]) + length(&object["binaryData"])).into(),
        ("Secret", "Type") => text(&object["type"]).into(),
        ("Namespace", "Status") => text(&status["phase"]).into(),
        ("Lease", "Holder") => text(&spec["holderIdentity"]).into(),
        ("PodDisruptionBudget", "Min Available") => or(&spec["minAvailable"], "N/A"),
        ("PodDisruptionBudget", "Max Unavailable") => or(&spec["maxUnavailable"], "N/A"),
        ("PodDisruptionBudget", _) => {
            let allowed = status["disruptionsAllowed"].as_i64();
            allowed.unwrap_or_default().into()
        }
        ("PriorityClass", "Value") => object["value"].as_i64().unwrap_or_default().into(),
        ("PriorityClass", "Global-Default") => (object["globalDefault"] == true).into(),
        ("PriorityClass", _) => text(&object["preemptionPolicy"]).into(),
        ("ResourceQuota", "Request") => quota(object, false).into(),
        ("ResourceQuota", "Limit") => quota(object, true).into(),
        (_, "Role") => {
            let role = &object["roleRef"];
            format!("{}/{}", text(&role["kind"]), text(&role["name"])).into()
        }
        (_, "Users") => subjects(object, "User").into(),
        (_, "Groups") => subjects(object, "Group").into(),
        (_, "ServiceAccounts") => subjects(object, "ServiceAccount").into(),
        ("ControllerRevision", "Controller") => owner(object).into(),
        ("ControllerRevision", _) => object["revision"].as_i64().unwrap_or_default().into(),
        ("RuntimeClass", _) => text(&object["handler"]).into(),
        ("CertificateSigningRequest", _) => certificate(heading, object).into(),
        (_, "Webhooks") => items(&object["webhooks"]).count().into(),
        (_, "Validations") => items(&spec["validations"]).count().into(),
        (_, "Mutations") => items(&spec["mutations"]).count().into(),
        (_, "ParamKind") => match &spec["paramKind"] {
            Value::Null => UNSET.into(),
            kind => format!("{}/{}", text(&kind["apiVersion"]), text(&kind["kind"])).into(),
        },
        (_, "PolicyName") => text(&spec["policyName"]).into(),
        (_, "ParamRef") => parameter(&spec["paramRef"]).into(),
        ("FlowSchema", _) => flow(heading, object),
        ("PriorityLevelConfiguration", _) => level(heading, spec),
        ("ResourceClaim", _) => claim_state(object).into(),
        ("ResourceSlice", "Node") => text(&spec["nodeName"]).into(),
        ("ResourceSlice", "Driver") => text(&spec["driver"]).into(),
        ("ResourceSlice", "Pool") => text(&spec["pool"]["name"]).into(),
        _ => Value::Null,
    }
}

fn subjects(binding: &Value, kind: &str) -> String {
    let of_kind = items(&binding["subjects"]).filter(|subject| subject["kind"] == kind);
    let names = of_kind.map(|subject| match kind {
        "ServiceAccount" => format!("{}/{}", text(&subject["namespace"]), text(&subject["name"])),
        _ => text(&subject["name"]).to_owned(),
    });
    joined(names, ", ")
}

fn owner(object: &Value) -> String {
    let mut owners = items(&object["metadata"]["ownerReferences"]);
    let Some(owner) = owners.find(|owner| owner["controller"] == true) else {
        return NONE.to_owned();
    };
    let kind = text(&owner["kind"]).to_lowercase();
    let group = match text(&owner["apiVersion"]).split_once('/') {
        Some((group, _)) => format!(".{group}"),
        None => String::new(),
    };
    format!("{kind}{group}/{}", text(&owner["name"]))
}

/// What is used of what is allowed: limits on one side, everything else on the other.
fn quota(object: &Value, limits: bool) -> String {
    let status = &object["status"];
    let mut names: Vec<&String> = status["hard"]
        .as_object()
        .into_iter()
        .flat_map(|m| m.keys())
        .collect();
    names.sort_unstable();
    let wanted = names
        .into_iter()
        .filter(|name| name.starts_with("limits.") == limits);
    let amounts = wanted.map(|name| {
        let used = or(&status["used"][name], "0");
        format!("{name}: {}/{}", text(&used), text(&status["hard"][name]))
    });
    joined(amounts, ", ")
}

fn certificate(heading: &str, request: &Value) -> String {
    let (spec, status) = (&request["spec"], &request["status"]);
    let has = |kind: &str| items(&status["conditions"]).any(|c| c["type"] == kind);
    match heading {
        "SignerName" => text(&or(&spec["signerName"], NONE)).to_owned(),
        "Requestor" => text(&spec["username"]).to_owned(),
        "RequestedDuration" => spec["expirationSeconds"]
            .as_i64()
            .map_or_else(|| NONE.to_owned(), duration),
        _ => {
            let judged = match (has("Denied"), has("Approved")) {
                (true, _) => "Denied",
                (_, true) => "Approved",
                _ => "Pending",
            };
            let failed = if has("Failed") { ",Failed" } else { "" };
            let issued = match text(&status["certificate"]) {
                "" => "",
                _ => ",Issued",
            };
            format!("{judged}{failed}{issued}")
        }
    }
}

fn parameter(reference: &Value) -> String {
    let name = text(&reference["name"]);
    match (text(&reference["namespace"]), &reference["selector"]) {
        (_, Value::Null) if name.is_empty() => UNSET.to_owned(),
        (_, selector) if name.is_empty() => objects::selector_text(selector),
        ("", _) => format!("*/{name}"),
        (namespace, _) => format!("{namespace}/{name}"),
    }
}

fn flow(heading: &str, schema: &Value) -> Value {
    let spec = &schema["spec"];
    match heading {
        "PriorityLevel" => text(&spec["priorityLevelConfiguration"]["name"]).into(),
        "MatchingPrecedence" => spec["matchingPrecedence"]
            .as_i64()
            .unwrap_or_default()
            .into(),
        "DistinguisherMethod" => or(&spec["distinguisherMethod"]["type"], NONE),
        _ => items(&schema["status"]["conditions"])
            .find(|condition| condition["type"] == "Dangling")
            .map_or("?", |condition| text(&condition["status"]))
            .into(),
    }
}

fn level(heading: &str, spec: &Value) -> Value {
    let queuing = &spec["limited"]["limitResponse"]["queuing"];
    let number = match heading {
        "Type" => return text(&spec["type"]).into(),
        "NominalConcurrencyShares" => &spec["limited"]["nominalConcurrencyShares"],
        "Queues" => &queuing["queues"],
        "HandSize" => &queuing["handSize"],
        _ => &queuing["queueLengthLimit"],
    };
    match number {
        Value::Null => NONE.into(),
        number => number.clone(),
    }
}

fn claim_state(claim: &Value) -> &'static str {
    let status = &claim["status"];
    let deleted = !claim["metadata"]["deletionTimestamp"].is_null();
    let reserved = items(&status["reservedFor"]).next().is_some();
    match (deleted, status["allocation"].is_null(), reserved) {
        (false, true, _) => "pending",
        (true, true, _) => "deleted",
        (false, false, false) => "allocated",
        (false, false, true) => "allocated,reserved",
        (true, false, false) => "deleted,allocated",
        (true, false, true) => "deleted,allocated,reserved",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn bindings_list_their_subjects_by_kind() {
        let binding = json!({"subjects": [
            {"kind": "User", "name": "u"}, {"kind": "User", "name": "v"},
            {"kind": "ServiceAccount", "name": "s", "namespace": "a"}]});
        assert_eq!(cell("RoleBinding", "Users", &binding), "u, v");
        assert_eq!(cell("RoleBinding", "Groups", &binding), "");
        assert_eq!(cell("RoleBinding", "ServiceAccounts", &binding), "a/s");
    }

    #[test]
    fn quotas_show_what_is_used() {
        let quota =
            json!({"status": {"hard": {"pods": "2", "limits.cpu": "1"}, "used": {"pods": "1"}}});
        assert_eq!(cell("ResourceQuota", "Request", &quota), "pods: 1/2");
        assert_eq!(cell("ResourceQuota", "Limit", &quota), "limits.cpu: 0/1");
    }

    #[test]
    fn certificates_show_how_far_they_are() {
        let request = json!({"spec": {"expirationSeconds": 86400}, "status": {
            "conditions": [{"type": "Approved"}], "certificate": "YQ=="}});
        let cell = |heading| cell("CertificateSigningRequest", heading, &request);
        assert_eq!(cell("Condition"), "Approved,Issued");
        assert_eq!(cell("RequestedDuration"), "24h");
        assert_eq!(cell("SignerName"), "<none>");
    }

    #[test]
    fn policies_name_their_parameters() {
        for (reference, shown) in [
            (json!(null), "<unset>"),
            (json!({"name": "a"}), "*/a"),
            (json!({"name": "a", "namespace": "b"}), "b/a"),
            (json!({"selector": {"matchLabels": {"a": "b"}}}), "a=b"),
        ] {
            let binding = json!({"spec": {"paramRef": reference}});
            let found = cell("ValidatingAdmissionPolicyBinding", "ParamRef", &binding);
            assert_eq!(found, shown);
        }
    }
}
