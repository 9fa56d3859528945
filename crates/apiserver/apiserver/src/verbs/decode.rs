//! Decoding of request documents into objects of a kind.

use nico_objects::Cause;
use serde_json::{Value, json};

use crate::objects;
use crate::registry::custom::CustomResource;
use crate::registry::{Kind, Source};
use crate::request::Request;
use crate::request::body::{self, Document};
use crate::request::media;
use crate::request::options::FieldValidation;
use crate::state::Scope;
use crate::status::{ResourceName, Status};
use crate::types;

use super::create;
use super::strictness::Complaints;

/// Parses a body and decodes it to an object with defaults. Its sender is warned of what is wrong and
/// tolerated.
///
/// # Errors
/// 400 or 415.
pub(super) fn body(
    kind: &Kind,
    request: &Request,
    validation: FieldValidation,
) -> Result<Value, Status> {
    let encoding = media::object_encoding(request.header(&http::header::CONTENT_TYPE))?;
    let mut document = parse(kind, &request.body, encoding)?;
    check_type(kind, &document.value)?;
    let unfit = |why: String| {
        Status::bad_request(format!(
            "{0} in version {1:?} cannot be handled as a {0}: {why}",
            kind.kind, kind.version
        ))
    };
    let value = std::mem::take(&mut document.value);
    let Typed {
        object,
        unknown,
        repeated,
    } = object(kind, value, Origin::Body).map_err(unfit)?;
    let complaints = Complaints::of_body(kind, &request.body, encoding, &document, unknown);
    let tolerated = complaints
        .judge(validation)
        .map_err(|why| unfit(format!("strict decoding error: {why}")))?;
    request.warnings.extend(tolerated);
    request.warnings.extend(repeated);
    Ok(object)
}

/// A body of another kind than the scope's; it may leave its type out.
///
/// # Errors
/// 400 or 415.
pub(super) fn other_kind(
    scope: &Scope<'_>,
    kind: &str,
    versions: &[&str],
) -> Result<Value, Status> {
    let encoding = media::object_encoding(scope.request.header(&http::header::CONTENT_TYPE))?;
    let value = parse(&scope.kind, &scope.request.body, encoding)?.value;
    let given_kind = value["kind"].as_str().unwrap_or(kind);
    let given = value["apiVersion"].as_str().unwrap_or(versions[0]);
    if given_kind != kind || !versions.contains(&given) {
        let version = given.rsplit('/').next().unwrap_or_default();
        return Err(Status::bad_request(format!(
            "{given_kind} in version {version:?} cannot be handled as a {kind}"
        )));
    }
    create::check_namespace(&scope.kind, scope.namespace(), &value)?;
    Ok(value)
}

/// Parses a body that must be a JSON or YAML object.
///
/// # Errors
/// 400.
pub(super) fn parse(
    kind: &Kind,
    bytes: &[u8],
    encoding: media::Encoding,
) -> Result<Document, Status> {
    let unrecognized = |why: String| {
        Status::bad_request(format!(
            "the object provided is unrecognized (must be of type {}): {why}",
            kind.kind
        ))
    };
    let document = body::parse(bytes, encoding)
        .map_err(|error| unrecognized(format!("couldn't get version/kind; {error}")))?;
    if !document.value.is_object() {
        let why = "couldn't get version/kind; json parse error: the document is not an object";
        return Err(unrecognized(why.to_owned()));
    }
    if kind.custom().is_some()
        && document.value["kind"]
            .as_str()
            .unwrap_or_default()
            .is_empty()
    {
        return Err(unrecognized("Object 'Kind' is missing".to_owned()));
    }
    Ok(document)
}

/// Whether `apiVersion` and `kind` are those of the path; built-in kinds may leave them out.
fn check_type(kind: &Kind, value: &Value) -> Result<(), Status> {
    let expected = kind.api_version();
    let given = value["apiVersion"].as_str();
    if kind.custom().is_some() {
        let given = given.unwrap_or_default();
        if given != expected {
            return Err(Status::bad_request(format!(
                "the API version in the data ({given}) does not match the expected API version \
                 ({expected})"
            )));
        }
        return check_claimed_type(kind, value);
    }
    let given = given.unwrap_or(&expected);
    let given_kind = value["kind"].as_str().unwrap_or(&kind.kind);
    if given_kind != kind.kind {
        return Err(Status::bad_request(format!(
            "{given_kind} in version {given:?} cannot be handled as a {}: unknown conversion",
            kind.kind
        )));
    }
    if given != expected {
        return Err(Status::bad_request(format!(
            "{0} in version {given:?} cannot be handled as a {0}: no kind {0:?} is registered for \
             version {given:?}",
            kind.kind
        )));
    }
    Ok(())
}

/// Whether a custom resource is of the kind and the version that it should be. One that is not is
/// refused as what it claims to be.
///
/// # Errors
/// 422.
pub(super) fn check_claimed_type(kind: &Kind, object: &Value) -> Result<(), Status> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (given, api_version) = (text(&object["kind"]), text(&object["apiVersion"]));
    let causes: Vec<Cause> = [
        ("kind", &given, &kind.kind),
        ("apiVersion", &api_version, &kind.api_version()),
    ]
    .into_iter()
    .filter(|(_, given, wanted)| given != wanted)
    .map(|(field, given, wanted)| Cause::invalid(field, &json!(given), format!("must be {wanted}")))
    .collect();
    if causes.is_empty() {
        return Ok(());
    }
    let claimed = ResourceName {
        group: api_version.split_once('/').map_or("", |(group, _)| group),
        resource: &given,
    };
    Err(Status::invalid(
        claimed,
        &text(&object["metadata"]["name"]),
        causes,
    ))
}

/// An object of a kind, and what was noticed about it.
#[derive(Debug)]
pub(super) struct Typed {
    /// The object, with defaults.
    pub object: Value,
    /// Paths of fields that the kind does not have; they were dropped.
    pub unknown: Vec<String>,
    /// What is said of owners that were named more than once, if there were any.
    pub repeated: Option<String>,
}

/// Where a value comes from that becomes an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// A client has sent it.
    Body,
    /// A patch has made it of an object.
    Patch,
    /// An apply has. Unknown fields stay in it until it is stored, and nulls that a schema does not
    /// allow are refused.
    Apply,
}

/// Makes an object of a kind of a value: checks types, drops unknown fields, sets defaults.
///
/// # Errors
/// A text that says which value has the wrong type.
pub(super) fn object(kind: &Kind, mut object: Value, origin: Origin) -> Result<Typed, String> {
    let cleans = origin != Origin::Apply;
    let unknown = match &kind.source {
        Source::BuiltIn(built_in) => {
            let owners = object.pointer_mut("/metadata/managedFields");
            if let Some(owners) = owners.filter(|owners| **owners == json!([])) {
                // Both say that nobody owns anything, but decoding would drop an empty list.
                *owners = json!([{}]);
            }
            let unknown = built_in.decode(&mut object)?.unknown;
            hold_numbers(&mut object);
            unknown
        }
        Source::Custom(custom) => custom_object(custom, &mut object, cleans)?,
    };
    object["kind"] = kind.kind.as_str().into();
    object["apiVersion"] = kind.api_version().into();
    if !object["metadata"].is_object() {
        object["metadata"] = Value::Object(serde_json::Map::new());
    }
    objects::apply_defaults(kind, &mut object);
    objects::complete(kind, &mut object);
    let is_patched = origin != Origin::Body;
    let repeated = objects::drop_repeated_owners(&mut object["metadata"], is_patched);
    Ok(Typed {
        object,
        unknown,
        repeated,
    })
}

fn custom_object(
    custom: &CustomResource,
    object: &mut Value,
    cleans: bool,
) -> Result<Vec<String>, String> {
    let mut metadata = object["metadata"].take();
    if metadata.is_null() {
        metadata = Value::Object(serde_json::Map::new());
    }
    let decoded = types::decode_metadata(&mut metadata)?;
    let mut unknown: Vec<String> = decoded
        .unknown
        .iter()
        .map(|path| format!("metadata.{path}"))
        .collect();
    unknown.sort();
    object["metadata"] = metadata;
    hold_numbers(object);
    if let Some(schema) = &custom.schema {
        let decode = |metadata: &mut Value| Ok(types::decode_metadata(metadata)?.unknown);
        if cleans {
            unknown.extend(schema.prune(object));
        }
        unknown.extend(schema.decode_embedded_metadata(object, decode)?);
        if cleans {
            schema.apply_defaults(object);
        } else {
            schema.fill_defaults(object);
        }
        // What the defaults have too much is not told to the sender.
        schema.decode_embedded_metadata(object, decode)?;
    }
    Ok(unknown)
}

/// Holds numbers as Kubernetes does: `2.0` is 2, and what does not fit into 64 bits with a sign
/// loses its last digits. What is too large to be exact stays a fraction.
pub(super) fn hold_numbers(value: &mut Value) {
    const EXACT: f64 = 9_007_199_254_740_992.0;
    match value {
        Value::Array(items) => items.iter_mut().for_each(hold_numbers),
        Value::Object(fields) => fields.values_mut().for_each(hold_numbers),
        Value::Number(number) if number.is_f64() => {
            let whole = number
                .as_f64()
                .filter(|number| number.fract() == 0.0 && number.abs() < EXACT)
                .and_then(|number| format!("{number:.0}").parse::<i64>().ok());
            if let Some(whole) = whole {
                *value = whole.into();
            }
        }
        Value::Number(number) if !number.is_i64() => *value = number.as_f64().into(),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use nico_apiserver_schema::Schema;

    use super::*;
    use crate::registry::Registry;

    #[test]
    fn a_custom_resource_of_another_kind_is_refused_as_what_it_claims_to_be() {
        let registry = Registry::new();
        let versions = json!([{"name": "v1", "served": true, "storage": true}]);
        let names = json!({"plural": "widgets", "kind": "Widget"});
        let spec = json!({"group": "example.com", "names": names, "versions": versions});
        registry.serve("widgets.example.com", &json!({"spec": spec}));
        let widgets = registry.find("example.com", "v1", "widgets").unwrap();
        for (api_version, kind, refused) in [
            ("example.com/v1", "Widget", None),
            (
                "example.com/v1",
                "Gadget",
                Some(("example.com", "Gadget", 1)),
            ),
            (
                "example.org/v1",
                "Widget",
                Some(("example.org", "Widget", 1)),
            ),
            ("v2", "Gadget", Some(("", "Gadget", 2))),
        ] {
            let object = json!({"apiVersion": api_version, "kind": kind});
            let status = check_claimed_type(&widgets, &object).map_err(|status| status.to_value());
            let details = status.err().map(|status| status["details"].clone());
            let named = details.as_ref().map(|details| {
                let text = |name: &str| details[name].as_str().unwrap_or_default();
                let causes = details["causes"].as_array().map_or(0, Vec::len);
                (text("group"), text("kind"), causes)
            });
            assert_eq!(named, refused, "{object}");
        }
    }

    #[test]
    fn an_empty_list_of_owners_is_not_none() {
        let maps = Registry::new().find("", "v1", "configmaps").unwrap();
        for (given, kept) in [
            (json!([]), json!([{}])),
            (json!([{}]), json!([{}])),
            (Value::Null, Value::Null),
        ] {
            let map = json!({"metadata": {"managedFields": given}});
            let typed = object(&maps, map, Origin::Body).unwrap();
            assert_eq!(typed.object["metadata"]["managedFields"], kept, "{given}");
        }
    }

    #[test]
    fn numbers_are_whole_or_fractions_of_64_bits() {
        let mut value = json!({"a": [2.0, -3.0, 0.5, 7], "b": {"c": 1e6, "d": 1e20}, "e": "1.0",
            "f": [i64::MAX, u64::MAX]});
        hold_numbers(&mut value);
        let expected = json!({"a": [2, -3, 0.5, 7], "b": {"c": 1_000_000, "d": 1e20}, "e": "1.0",
            "f": [i64::MAX, 18_446_744_073_709_551_616.0]});
        assert_eq!(value.to_string(), expected.to_string());
    }

    #[test]
    fn resources_within_objects_have_metadata_like_all_others() {
        let spec = json!({"type": "object", "properties": {"a/b": {"type": "array", "items": {
            "type": "object", "x-kubernetes-embedded-resource": true,
            "x-kubernetes-preserve-unknown-fields": true}}}});
        let schema = json!({"type": "object", "properties": {"spec": spec}});
        let schema = Schema::parse(&schema).unwrap();
        let decode = |resource: Value| {
            let mut object = json!({"spec": {"a/b": [resource]}});
            let decode = |metadata: &mut Value| {
                let decoded = types::decode_metadata(metadata)?;
                Ok(decoded.unknown)
            };
            let unknown = schema.decode_embedded_metadata(&mut object, decode)?;
            Ok::<_, String>((unknown, object["spec"]["a/b"][0]["metadata"].take()))
        };
        let metadata = json!({"name": "", "labels": null, "creationTimestamp": null, "uid": "1",
            "own": 1, "ownerReferences": [{"uid": "2", "x": 1}]});
        let (unknown, stored) = decode(json!({"metadata": metadata})).unwrap();
        assert_eq!(
            unknown,
            [
                "spec.a/b[0].metadata.own",
                "spec.a/b[0].metadata.ownerReferences[0].x"
            ]
        );
        assert_eq!(stored["uid"], "1");
        assert_eq!(stored["ownerReferences"][0].get("x"), None);
        assert_eq!(stored.as_object().unwrap().len(), 2);
        assert_eq!(decode(json!({"metadata": null})).unwrap().1, json!({}));
        for wrong in [
            json!({"kind": null}),
            json!({"apiVersion": 1}),
            json!({"metadata": "x"}),
            json!({"metadata": {"labels": {"a": 1}}}),
        ] {
            assert!(decode(wrong.clone()).is_err(), "{wrong}");
        }
    }
}
