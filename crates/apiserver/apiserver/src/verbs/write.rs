//! The common path of all writes: system fields, validation, managed fields, storage.

use std::sync::Arc;

use bytes::Bytes;
use nico_objects::Cause;
use serde_json::Value;

use crate::codec;
use crate::managed_fields::{self, Writer};
use crate::objects;
use crate::registry::Kind;
use crate::state::Api;
use crate::status::Status;
use nico_apiserver_storage::{Expected, StorageError, Stored};

use super::system_fields::{
    check_metadata, count_generation, keep_system_fields, name_of, prepare_metadata,
    wipe_system_fields,
};
use super::unchanged::same_but_for_times;
use super::{addresses, classes, pod_admission, topology};

/// How often a write that others disturb is tried again.
const ATTEMPTS: usize = 64;
/// The largest custom resource that etcd takes, in bytes. Built-in kinds are shorter there than here,
/// and have limits of their own.
const LARGEST: usize = 1024 * 1024 * 3 / 2;

/// Why a write was not done.
#[derive(Debug)]
pub(super) enum WriteError {
    /// Somebody else was faster; read again and try again.
    Disturbed,
    /// The answer for the client.
    Refused(Status),
}

impl From<Status> for WriteError {
    fn from(status: Status) -> Self {
        Self::Refused(status)
    }
}

impl From<StorageError> for WriteError {
    fn from(error: StorageError) -> Self {
        Self::Refused(error.into())
    }
}

/// An update that is ready but for what the server adds.
#[derive(Debug)]
pub(super) struct Update<'a> {
    /// The kind.
    pub kind: &'a Kind,
    /// What is stored.
    pub stored: &'a Stored,
    /// What is stored, decoded.
    pub old: &'a Value,
    /// What it should become.
    pub new: Value,
    /// The subresource that is written, if any.
    pub subresource: Option<&'a str>,
    /// Whether another uid means that the client knows another object (a replacement), or
    /// that it wants to change the uid (a patch).
    pub uid_is_precondition: bool,
    /// Who writes; none if managed fields are up to date.
    pub writer: Option<Writer<'a>>,
    /// Do everything but the write.
    pub dry_run: bool,
}

/// What came of a write.
#[derive(Debug)]
pub(super) struct Written {
    /// The object as it is now.
    pub object: Value,
    /// What its writer is warned of.
    pub warnings: Vec<String>,
}

/// Finishes and writes an update.
///
/// # Errors
/// A Status, or the wish to be called again with newer data.
pub(super) async fn update(api: &Api, update: Update<'_>) -> Result<Written, WriteError> {
    check_metadata(&update)?;
    let Update {
        kind,
        stored,
        old,
        mut new,
        subresource,
        writer,
        dry_run,
        ..
    } = update;
    keep_system_fields(&mut new, old);
    if let Some(writer) = writer {
        managed_fields::track_update(kind, Some(old), &mut new, &writer);
    }
    objects::before_update(kind, &mut new, old, subresource);
    let _reserved = match subresource {
        None => addresses::reserve(api, kind, &mut new, Some(old)).await?,
        Some(_) => None,
    };
    count_generation(kind, &mut new, old, subresource);
    let Judgement { causes, tolerated } = judge(api, kind, &new, Some((old, subresource)));
    if !causes.is_empty() {
        return Err(Status::invalid(kind.kind_name(), name_of(old), causes).into());
    }
    codec::check_storable(kind)?;
    codec::fit_to_schema(kind, &mut new);
    let written = |object| {
        let mut warnings = tolerated;
        warnings.extend(objects::warnings::of_object(kind, &object, Some(old)));
        Written { object, warnings }
    };
    if same_but_for_times(&new, old) && codec::is_in_storage_version(kind, stored) {
        return Ok(written(old.clone()));
    }
    let gone = is_ready_to_go(kind, &new);
    if dry_run {
        return Ok(written(new));
    }
    let value = match gone {
        true => None,
        false => Some(encode(kind, &new)?),
    };
    let expected = Expected::Revision(stored.revision);
    match api.storage.write(&stored.key, expected, value).await {
        Ok(revision) => {
            // An object that went with this is shown as it last was.
            let revision = if gone { stored.revision } else { revision };
            new["metadata"]["resourceVersion"] = revision.to_string().into();
            Ok(written(new))
        }
        Err(StorageError::Changed) => Err(WriteError::Disturbed),
        Err(error) => Err(error.into()),
    }
}

/// Reads an object, changes it, writes it, until nobody disturbs. The change may return the same
/// object to leave everything as it is. Returns none if there is no such object.
///
/// # Errors
/// What the change or the write says.
pub(crate) async fn modify<'a, F>(
    api: &Api,
    kind: &Kind,
    key: &str,
    subresource: Option<&str>,
    writer: Option<Writer<'a>>,
    mut change: F,
) -> Result<Option<Value>, Status>
where
    F: FnMut(&Value) -> Result<Value, Status>,
{
    let mut attempts = Attempts::default();
    loop {
        let Some(stored) = api.storage.get(key).await? else {
            return Ok(None);
        };
        let old = codec::decode(kind, &stored)?;
        let new = change(&old)?;
        let (stored, old) = (&stored, &old);
        let writer = writer.clone();
        let wanted = Update {
            kind,
            stored,
            old,
            new,
            subresource,
            uid_is_precondition: true,
            writer,
            dry_run: false,
        };
        let done = attempts.settle(kind, key, update(api, wanted).await)?;
        if let Some(done) = done {
            return Ok(Some(done.object));
        }
    }
}

/// Counts the attempts of a write that others disturb.
#[derive(Debug, Default)]
pub(super) struct Attempts(usize);

impl Attempts {
    /// What an attempt gave; none if it was disturbed and should be made again.
    ///
    /// # Errors
    /// What the attempt says; 500 if it never gets through.
    pub(super) fn settle<T>(
        &mut self,
        kind: &Kind,
        name: &str,
        attempt: Result<T, WriteError>,
    ) -> Result<Option<T>, Status> {
        self.0 += 1;
        match attempt {
            Ok(done) => Ok(Some(done)),
            Err(WriteError::Refused(status)) => Err(status),
            Err(WriteError::Disturbed) if self.0 < ATTEMPTS => Ok(None),
            Err(WriteError::Disturbed) => Err(busy(kind, name)),
        }
    }
}

fn busy(kind: &Kind, name: &str) -> Status {
    Status::internal(format!(
        "{} {name:?} is written too often by others; try again",
        kind.resource_name()
    ))
}

/// Fills in what a new object gets from the server, and writes it.
///
/// # Errors
/// 409 if the name is taken, 422 if the object is not valid.
pub(super) async fn create(
    api: &Arc<Api>,
    kind: &Kind,
    namespace: Option<&str>,
    mut object: Value,
    writer: Option<Writer<'_>>,
    dry_run: bool,
) -> Result<Written, Status> {
    wipe_system_fields(&mut object);
    if let Some(writer) = writer {
        managed_fields::track_update(kind, None, &mut object, &writer);
    }
    prepare_metadata(kind, namespace, &mut object);
    classes::assign(api, kind, &mut object).await?;
    pod_admission::admit(api, kind, &mut object).await?;
    objects::before_create(kind, &mut object);
    if kind.is("", "Pod") {
        let node = objects::text(&object["spec"]["nodeName"]).to_owned();
        topology::label(api, &mut object, &node).await?;
    }
    let _reserved = addresses::reserve(api, kind, &mut object, None).await?;
    let Judgement { causes, .. } = judge(api, kind, &object, None);
    if !causes.is_empty() {
        return Err(Status::invalid(kind.kind_name(), name_of(&object), causes));
    }
    codec::check_storable(kind)?;
    codec::fit_to_schema(kind, &mut object);
    // What the server has added has defaults, too.
    objects::apply_defaults(kind, &mut object);
    let name = name_of(&object).to_owned();
    let key = kind.key(namespace, &name);
    let written = |object| {
        let warnings = objects::warnings::of_object(kind, &object, None);
        Written { object, warnings }
    };
    if dry_run {
        let taken = api.storage.get(&key).await?;
        return match taken {
            Some(stored) => Err(taken_by(kind, &name, &stored)),
            None => Ok(written(object)),
        };
    }
    let value = encode(kind, &object)?;
    match api.storage.write(&key, Expected::Absent, Some(value)).await {
        Ok(revision) => {
            object["metadata"]["resourceVersion"] = revision.to_string().into();
            Ok(written(object))
        }
        Err(StorageError::Changed) => {
            let found = api.storage.get(&key).await?;
            Err(found.map_or_else(
                || Status::already_exists(kind.resource_name(), &name, false),
                |stored| taken_by(kind, &name, &stored),
            ))
        }
        Err(error) => Err(error.into()),
    }
}

/// Turns an object into what is stored.
///
/// # Errors
/// 500 in the words of etcd, if that would not take it.
fn encode(kind: &Kind, object: &Value) -> Result<Bytes, Status> {
    let value = codec::encode(kind, object);
    if kind.custom().is_some() && value.len() > LARGEST {
        return Err(Status::failure("etcdserver: request is too large"));
    }
    Ok(value)
}

fn taken_by(kind: &Kind, name: &str, stored: &Stored) -> Status {
    let deleting = codec::decode(kind, stored)
        .is_ok_and(|object| !object["metadata"]["deletionTimestamp"].is_null());
    Status::already_exists(kind.resource_name(), name, deleting)
}

/// What is wrong with an object, and what its writer is warned of instead.
struct Judgement {
    causes: Vec<Cause>,
    tolerated: Vec<String>,
}

fn judge(api: &Api, kind: &Kind, new: &Value, update: Option<(&Value, Option<&str>)>) -> Judgement {
    let mut tolerated = Vec::new();
    let mut causes = match update {
        None => objects::validate_metadata(kind, &new["metadata"]),
        Some((old, subresource)) => {
            let mut causes = objects::validate_metadata_update(kind, old, new);
            causes.extend(objects::validate_update(kind, new, old, subresource));
            causes
        }
    };
    let status_only = update.is_some_and(|(_, subresource)| subresource == Some("status"));
    let old = update.map(|(old, _)| old);
    causes.extend(objects::validate(kind, new, old));
    if let Some(schema) = kind.custom().and_then(|custom| custom.schema.as_ref()) {
        let found = match old {
            Some(old) if status_only => schema.validate_status(new, old),
            _ => schema.validate(new, old),
        };
        let cause = |found: nico_apiserver_schema::Cause| {
            Cause::new(found.field, found.reason.as_str(), found.message)
        };
        causes.extend(found.causes.into_iter().map(cause));
        tolerated.extend(found.tolerated.iter().map(ToString::to_string));
        if !status_only {
            for (at, metadata) in schema.embedded_metadata(new) {
                causes.extend(objects::validate_embedded_metadata(metadata, &at));
            }
        }
    }
    if let Some(scale) = kind.custom().and_then(|custom| custom.scale.as_ref()) {
        causes.extend(objects::validate_scale(scale, new, status_only));
    }
    if kind.custom().is_some() && !status_only {
        let stored = old.map_or_default(api.validation);
        for cause in (api.validation)(new)
            .into_iter()
            .filter(|it| !stored.contains(it))
        {
            causes.retain(|it| it.field != cause.field);
            causes.push(cause);
        }
    }
    Judgement { causes, tolerated }
}

/// An object that is being deleted goes when nothing holds it any more.
pub(crate) fn is_ready_to_go(kind: &Kind, object: &Value) -> bool {
    let metadata = &object["metadata"];
    let held = |list: &Value| list.as_array().is_some_and(|list| !list.is_empty());
    let grace = metadata["deletionGracePeriodSeconds"]
        .as_i64()
        .unwrap_or_default();
    let content = kind.is("", "Namespace") && held(&object["spec"]["finalizers"]);
    let waits = grace > 0 || held(&metadata["finalizers"]) || content;
    !metadata["deletionTimestamp"].is_null() && !waits
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::Registry;

    #[test]
    fn a_custom_resource_must_fit_into_etcd() {
        let registry = Registry::new();
        let definition = json!({"spec": {
            "group": "example.com", "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": true, "storage": true}],
        }});
        registry.serve("widgets.example.com", &definition);
        let widgets = registry.find("example.com", "v1", "widgets").unwrap();
        let size = |length: usize| encode(&widgets, &json!({"spec": "x".repeat(length)}));
        assert!(size(LARGEST - 100).is_ok());
        assert_eq!(size(LARGEST).unwrap_err().code, 500);
    }
}
