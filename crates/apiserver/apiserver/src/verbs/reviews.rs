//! Reviews of users, permissions and tokens: kinds that are answered, not stored.

use std::collections::BTreeMap;

use http::StatusCode;
use k8s_openapi::api::rbac::v1::PolicyRule;
use nico_objects::Cause;
use serde_json::{Value, json};

use crate::access::{self, Attributes, Decision, ISSUER, Resource};
use crate::identity::Identity;
use crate::objects::{items, text};
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::{ResourceName, Status};

use super::{create, decode};

/// Answers the creation of a review.
pub(super) async fn answer(scope: &Scope<'_>) -> Result<Answer, Status> {
    let options = WriteOptions::read(&scope.request.query, "CreateOptions")?;
    let mut value = decode::body(&scope.kind, scope.request, options.field_validation)?;
    create::check_namespace(&scope.kind, scope.namespace(), &value)?;
    if let Some(namespace) = scope.namespace() {
        value["metadata"]["namespace"] = namespace.into();
    }
    let sender = &*scope.request.identity;
    value["status"] = match scope.kind.kind.as_str() {
        "SelfSubjectReview" => json!({"userInfo": user_info(sender)}),
        "SelfSubjectAccessReview" => {
            check(scope, &value)?;
            let access = &scope.api.access;
            answered(access.decide(sender, &question(&value["spec"])))
        }
        "SubjectAccessReview" | "LocalSubjectAccessReview" => {
            check(scope, &value)?;
            let spec = &value["spec"];
            let asked = access::ask_rules(
                &scope.api.access,
                &*scope.api.storage,
                &subject(spec),
                &question(spec),
            )
            .await;
            answered(asked?)
        }
        "SelfSubjectRulesReview" => {
            let namespace = value["spec"]["namespace"].as_str().unwrap_or_default();
            if namespace.is_empty() {
                return Err(Status::bad_request("no namespace on request"));
            }
            let granted = rules(scope, sender, namespace);
            // This answer does not repeat the question.
            value["metadata"] = json!({});
            value["spec"] = json!({});
            granted
        }
        "TokenReview" => token(scope, &value["spec"]).await?,
        _ => return Err(Status::method_not_allowed()),
    };
    Ok(Answer::Document {
        code: StatusCode::CREATED,
        value,
    })
}

/// `UserInfo`, without what is empty.
fn user_info(identity: &Identity) -> Value {
    let mut info = json!({"username": identity.user});
    if !identity.uid.is_empty() {
        info["uid"] = identity.uid.as_str().into();
    }
    if !identity.groups.is_empty() {
        info["groups"] = json!(identity.groups);
    }
    if !identity.extra.is_empty() {
        info["extra"] = json!(identity.extra);
    }
    info
}

/// A question is about a resource or about a path, and about somebody; it has no metadata but,
/// if it is asked in a namespace, that namespace, in which it stays.
fn check(scope: &Scope<'_>, review: &Value) -> Result<(), Status> {
    let kind = scope.kind.kind.as_str();
    let local = kind == "LocalSubjectAccessReview";
    let (spec, metadata) = (&review["spec"], &review["metadata"]);
    let (resource, path) = (&spec["resourceAttributes"], &spec["nonResourceAttributes"]);
    let mut causes = Vec::new();
    if resource.is_object() && path.is_object() {
        let why = "cannot be specified in combination with resourceAttributes";
        causes.push(Cause::invalid("spec.nonResourceAttributes", path, why));
    }
    if !resource.is_object() && !path.is_object() {
        let why = "exactly one of nonResourceAttributes or resourceAttributes must be specified";
        let nothing = Value::Null;
        causes.push(Cause::invalid("spec.resourceAttributes", &nothing, why));
    }
    for selector in ["fieldSelector", "labelSelector"] {
        let field = format!("spec.resourceAttributes.{selector}");
        causes.extend(check_selector(&resource[selector], &field));
    }
    let groups = spec["groups"]
        .as_array()
        .is_some_and(|list| !list.is_empty());
    if kind != "SelfSubjectAccessReview" && text(&spec["user"]).is_empty() && !groups {
        let why = "at least one of user or group must be specified";
        causes.push(Cause::invalid("spec.user", &"".into(), why));
    }
    let given = |(name, value): (&String, &Value)| {
        let allowed = name == "managedFields" || local && name == "namespace";
        !allowed && !value.is_null()
    };
    if metadata.as_object().into_iter().flatten().any(given) {
        let why = if local {
            "must be empty except for namespace"
        } else {
            "must be empty"
        };
        causes.push(Cause::invalid("metadata", metadata, why));
    }
    if local {
        // A client may leave it to the path to say which namespace is meant.
        let namespace = scope.namespace().unwrap_or_default();
        let asked = &resource["namespace"];
        if resource.is_object() && text(asked) != namespace {
            let (field, why) = (
                "spec.resourceAttributes.namespace",
                "must match metadata.namespace",
            );
            causes.push(Cause::invalid(field, &text(asked).into(), why));
        }
        if path.is_object() {
            let why = "disallowed on this kind of request";
            causes.push(Cause::invalid("spec.nonResourceAttributes", path, why));
        }
    }
    if causes.is_empty() {
        return Ok(());
    }
    // kube-apiserver has forgotten the kind when it checks a review.
    let kind = ResourceName {
        group: "authorization.k8s.io",
        resource: "",
    };
    Err(Status::invalid(kind, "", causes))
}

/// A selector is either text or requirements.
fn check_selector(selector: &Value, field: &str) -> Option<Cause> {
    let raw = &selector["rawSelector"];
    let has_requirements = items(&selector["requirements"]).next().is_some();
    match (text(raw).is_empty(), has_requirements) {
        _ if !selector.is_object() => None,
        (false, true) => {
            let why = "may not specified at the same time as requirements";
            Some(Cause::invalid(format!("{field}.rawSelector"), raw, why))
        }
        (true, false) => {
            let why = format!("when {field} is specified, requirements or rawSelector is required");
            Some(Cause::required(format!("{field}.requirements"), &why))
        }
        _ => None,
    }
}

fn subject(spec: &Value) -> Identity {
    let texts = |value: &Value| -> Vec<String> {
        let items = value.as_array().into_iter().flatten();
        items
            .filter_map(|item| item.as_str().map(str::to_owned))
            .collect()
    };
    let extra: BTreeMap<String, Vec<String>> = spec["extra"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, values)| (key.clone(), texts(values)))
        .collect();
    Identity {
        user: text(&spec["user"]).to_owned(),
        uid: text(&spec["uid"]).to_owned(),
        groups: texts(&spec["groups"]),
        extra,
    }
}

/// What is asked: whether somebody may do this.
fn question(spec: &Value) -> Attributes<'_> {
    let asked = &spec["resourceAttributes"];
    if asked.is_object() {
        Attributes::Resource(Resource {
            verb: text(&asked["verb"]),
            group: text(&asked["group"]),
            resource: text(&asked["resource"]),
            subresource: text(&asked["subresource"]),
            namespace: text(&asked["namespace"]),
            name: text(&asked["name"]),
        })
    } else {
        let asked = &spec["nonResourceAttributes"];
        Attributes::Path {
            verb: text(&asked["verb"]),
            path: text(&asked["path"]),
        }
    }
}

/// The status of a question that is answered.
fn answered(decision: Decision) -> Value {
    let mut status = json!({"allowed": decision.allowed});
    if !decision.reason.is_empty() {
        status["reason"] = decision.reason.into();
    }
    status
}

/// The status of `kubectl auth can-i --list`.
fn rules(scope: &Scope<'_>, identity: &Identity, namespace: &str) -> Value {
    let granted = scope.api.access.rules_of(identity, Some(namespace));
    let is_given = |list: &Option<Vec<String>>| list.as_ref().is_some_and(|list| !list.is_empty());
    let (mut resources, mut paths) = (Vec::new(), Vec::new());
    for rule in &granted.rules {
        let PolicyRule {
            verbs,
            api_groups,
            resources: names,
            resource_names,
            non_resource_urls,
        } = rule;
        if is_given(names) {
            let mut rule = json!({"verbs": verbs, "apiGroups": api_groups, "resources": names});
            if is_given(resource_names) {
                rule["resourceNames"] = json!(resource_names);
            }
            resources.push(rule);
        }
        if is_given(non_resource_urls) {
            paths.push(json!({"verbs": verbs, "nonResourceURLs": non_resource_urls}));
        }
    }
    let mut status = json!({
        "resourceRules": resources,
        "nonResourceRules": paths,
        "incomplete": !granted.problems.is_empty(),
    });
    if !granted.problems.is_empty() {
        status["evaluationError"] = granted.problems.join(", ").into();
    }
    status
}

/// The status of a question whose token something is.
async fn token(scope: &Scope<'_>, spec: &Value) -> Result<Value, Status> {
    let token = text(&spec["token"]);
    if token.is_empty() {
        return Err(Status::bad_request(
            "token is required for TokenReview in authentication",
        ));
    }
    let audiences = items(&spec["audiences"]).map(|audience| text(audience).to_owned());
    let mut audiences: Vec<String> = audiences.collect();
    if audiences.is_empty() {
        audiences.push(ISSUER.to_owned());
    }
    let storage = &*scope.api.storage;
    let known = scope.api.access.by_token(storage, token, &audiences);
    Ok(match known.await? {
        Err(why) => json!({"user": {}, "error": why.to_string()}),
        Ok(known) => json!({
            "authenticated": true,
            "user": user_info(&known.identity),
            "audiences": known.audiences,
        }),
    })
}
