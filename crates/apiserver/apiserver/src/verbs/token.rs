//! Tokens of ServiceAccounts (`kubectl create token`).

use http::StatusCode;
use jiff::{SignedDuration, Timestamp};
use nico_objects::Cause;
use serde_json::{Value, json};

use crate::access::{Account, Bound, ISSUER};
use crate::clock;
use crate::codec;
use crate::objects::{items, text};
use crate::request::options::WriteOptions;
use crate::response::Answer;
use crate::state::Scope;
use crate::status::{ResourceName, Status};
use crate::types;

use super::{decode, get};

const KIND: ResourceName<'_> = ResourceName {
    group: "authentication.k8s.io",
    resource: "TokenRequest",
};
const VERSION: &str = "authentication.k8s.io/v1";
/// How long a token is good unless the request says otherwise, in seconds.
const LIFETIME: i64 = 3600;
/// The shortest time for which a token can be good, in seconds.
const SHORTEST: i64 = 600;
/// The longest time for which a token can be good, in seconds.
const LONGEST: i64 = 1 << 32;

/// Gives a token of a ServiceAccount. Nothing is stored, so a dry run gives it all the same.
pub(super) async fn create(scope: &Scope<'_>, name: &str) -> Result<Answer, Status> {
    WriteOptions::read(&scope.request.query, "CreateOptions")?;
    let mut request = decode::other_kind(scope, "TokenRequest", &[VERSION])?;
    let tokens = types::Type::of::<k8s_openapi::api::authentication::v1::TokenRequest>();
    tokens.decode(&mut request).map_err(Status::bad_request)?;
    check_name(name, &request["metadata"])?;
    let (_, account) = get::read(scope, name).await?;
    let uid = text(&account["metadata"]["uid"]);
    check_uid(name, uid, text(&request["metadata"]["uid"]))?;
    if !request["spec"].is_object() {
        request["spec"] = json!({});
    }
    let spec = &mut request["spec"];
    let seconds = spec["expirationSeconds"].as_i64().unwrap_or(LIFETIME);
    check_lifetime(seconds)?;
    spec["expirationSeconds"] = seconds.into();
    let given = items(&spec["audiences"]).map(|audience| text(audience).to_owned());
    let mut audiences: Vec<String> = given.collect();
    if audiences.is_empty() {
        audiences.push(ISSUER.to_owned());
    }
    spec["audiences"] = json!(audiences);
    // It is shown even if nothing is there.
    let reference = spec["boundObjectRef"].take();

    let namespace = scope.namespace().unwrap_or_default();
    let mut bound = Bound {
        namespace: namespace.to_owned(),
        serviceaccount: Account {
            name: name.to_owned(),
            uid: uid.to_owned(),
        },
        pod: None,
        secret: None,
        node: None,
    };
    if reference.is_object() {
        bind(scope, &mut bound, &reference).await?;
        spec["boundObjectRef"] = reference;
    }
    let now = Timestamp::now();
    let end = now + SignedDuration::from_secs(seconds);
    let accounts = scope.api.access.accounts();
    let token = accounts.issue(bound, audiences, now.as_second(), end.as_second())?;
    request["kind"] = KIND.resource.into();
    request["apiVersion"] = VERSION.into();
    request["metadata"] = json!({
        "name": name, "namespace": namespace, "uid": uid, "creationTimestamp": clock::now(),
    });
    request["status"] = json!({"token": token, "expirationTimestamp": clock::time_text(end)});
    Ok(Answer::Document {
        code: StatusCode::CREATED,
        value: request,
    })
}

/// A request may say of which ServiceAccount it is, and then must not say another one.
fn check_name(name: &str, metadata: &Value) -> Result<(), Status> {
    let given = &metadata["name"];
    if text(given).is_empty() || text(given) == name {
        return Ok(());
    }
    let why = "must match the service account name if specified";
    let cause = Cause::invalid("metadata.name", given, why);
    Err(Status::invalid(KIND, name, vec![cause]))
}

fn check_uid(name: &str, uid: &str, given: &str) -> Result<(), Status> {
    if given.is_empty() || given == uid {
        return Ok(());
    }
    let why = format!(
        "the UID in the token request ({given}) does not match the UID of the service account \
         ({uid})"
    );
    Err(Status::conflict(KIND, name, why))
}

fn check_lifetime(seconds: i64) -> Result<(), Status> {
    let why = match seconds {
        ..SHORTEST => "may not specify a duration less than 10 minutes",
        SHORTEST..=LONGEST => return Ok(()),
        _ => "may not specify a duration larger than 2^32 seconds",
    };
    let cause = Cause::invalid("spec.expirationSeconds", &seconds.into(), why);
    Err(Status::invalid(KIND, "", vec![cause]))
}

/// Binds a token to the object that a reference names.
async fn bind(scope: &Scope<'_>, bound: &mut Bound, reference: &Value) -> Result<(), Status> {
    let (name, wanted) = (text(&reference["name"]), text(&reference["uid"]));
    let (version, kind) = (text(&reference["apiVersion"]), text(&reference["kind"]));
    let plural = match (version, kind) {
        ("v1", "Pod") => "pods",
        ("v1", "Secret") => "secrets",
        ("v1", "Node") => "nodes",
        _ => {
            let (group, version) = version.split_once('/').unwrap_or(("", version));
            return Err(Status::bad_request(format!(
                "cannot bind token to object of type {group}/{version}, Kind={kind}"
            )));
        }
    };
    let resource = |resource| ResourceName {
        group: "",
        resource,
    };
    let object = find(scope, plural, name)
        .await?
        .ok_or_else(|| Status::not_found(resource(plural), name))?;
    let spec = &object["spec"];
    let account = &bound.serviceaccount.name;
    if kind == "Pod" && spec["serviceAccountName"] != account.as_str() {
        return Err(Status::bad_request(format!(
            "cannot bind token for serviceaccount {account:?} to pod running with different \
             serviceaccount name."
        )));
    }
    let uid = text(&object["metadata"]["uid"]);
    if !wanted.is_empty() && wanted != uid {
        let why = format!(
            "the UID in the bound object reference ({wanted}) does not match the UID in record. \
             The object might have been deleted and then recreated"
        );
        return Err(Status::conflict(resource(kind), name, why));
    }
    let it = Some(Account {
        name: name.to_owned(),
        uid: uid.to_owned(),
    });
    match kind {
        "Pod" => {
            bound.pod = it;
            bound.node = node_of(scope, text(&spec["nodeName"])).await?;
        }
        "Secret" => bound.secret = it,
        _ => bound.node = it,
    }
    Ok(())
}

/// The Node on which a Pod is, as its token names it.
async fn node_of(scope: &Scope<'_>, name: &str) -> Result<Option<Account>, Status> {
    if name.is_empty() {
        return Ok(None);
    }
    let node = find(scope, "nodes", name).await?.unwrap_or_default();
    Ok(Some(Account {
        name: name.to_owned(),
        uid: text(&node["metadata"]["uid"]).to_owned(),
    }))
}

/// An object of the core group, in the namespace of the request if it has one.
async fn find(scope: &Scope<'_>, plural: &str, name: &str) -> Result<Option<Value>, Status> {
    let Some(kind) = scope.api.registry.find("", "v1", plural) else {
        return Ok(None);
    };
    let namespace = scope.namespace().filter(|_| kind.namespaced);
    let stored = scope.api.storage.get(&kind.key(namespace, name)).await;
    let stored = stored?;
    stored
        .map(|stored| codec::decode(&kind, &stored))
        .transpose()
}
