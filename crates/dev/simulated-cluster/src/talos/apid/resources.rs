//! COSI's service of resources, with the access policy of `internal/app/resources`.

use jiff::Timestamp;
use nico_talos_api::messages::{self as m, WatchEventType};
use prost::Message;
use tonic::Code;

use super::grpc::field;
use super::kinds::{KINDS, Kind};
use super::request::{Answer, Answered, Request, timestamp};
use crate::talos::model::{Refusal, World};

/// The resources of one type in one namespace of one machine.
#[derive(Clone)]
struct Collection {
    kind: &'static Kind,
    namespace: String,
    index: usize,
    time: Timestamp,
}

impl Collection {
    fn open(call: &Request<'_>, namespace: String, name: &str) -> Result<Self, Refusal> {
        let unsupported =
            |what| Refusal::new(Code::PermissionDenied, format!("{what} is not supported"));
        let kind = KINDS.iter().find(|kind| kind.name == name);
        let kind = kind.ok_or_else(|| unsupported(format!("resource type {name:?}")))?;
        if kind.is_sensitive() && !call.is_admin {
            return Err(Refusal::not_authorized());
        }
        if !KINDS.iter().any(|kind| kind.namespace == namespace) {
            return Err(unsupported(format!("namespace {namespace:?}")));
        }
        Ok(Self {
            kind,
            namespace,
            index: call.index,
            time: call.start_time,
        })
    }

    /// A resource, encoded. One that is not there is shown without a spec.
    fn resource(&self, id: &str, version: String, spec: &m::Spec, annotated: bool) -> Vec<u8> {
        let metadata = m::ResourceMetadata {
            namespace: self.namespace.clone(),
            r#type: self.kind.name.to_owned(),
            id: id.to_owned(),
            version,
            owner: String::new(),
            phase: "running".to_owned(),
            created: timestamp(self.time),
            updated: timestamp(self.time),
        };
        let mut metadata = metadata.encode_to_vec();
        if annotated {
            let annotation = [field(1, "talos.dev/yaml-spec"), field(2, "1")];
            metadata.extend(field(11, annotation.concat()));
        }
        [field(1, metadata), field(2, spec.encode_to_vec())].concat()
    }

    /// By id. Unless the model counts the version, it rises with each new content that is seen.
    fn read(&self, world: &mut World, only: Option<&str>) -> Vec<(String, Vec<u8>)> {
        let mut items = (self.kind.read)(world, self.index);
        items.retain(|item| {
            self.namespace == self.kind.namespace && only.is_none_or(|id| id == item.id)
        });
        items.sort_by(|a, b| a.id.cmp(&b.id));
        let Ok(boot) = world.boot(self.index) else {
            return Vec::new();
        };
        let resources = items.into_iter().map(|item| {
            let version = item.version.unwrap_or_else(|| {
                let key = format!("{}/{}", self.kind.name, item.id);
                let (content, version) = boot.versions.entry(key).or_default();
                if *content != item.yaml {
                    (*content, *version) = (item.yaml.clone(), *version + 1);
                }
                *version
            });
            let spec = m::Spec {
                proto_spec: item.proto,
                yaml_spec: item.yaml,
            };
            let resource = self.resource(&item.id, version.to_string(), &spec, item.is_quoted);
            (item.id, resource)
        });
        resources.collect()
    }
}

pub(super) fn get(call: &mut Request<'_>) -> Answered {
    let m::GetRequest {
        namespace,
        r#type,
        id,
    } = call.decode()?;
    let why = format!("resource {type}({namespace}/{id}@undefined) doesn't exist");
    let collection = Collection::open(call, namespace, &r#type)?;
    let found = collection.read(call.world, Some(&id)).pop();
    let (_, resource) = found.ok_or_else(|| Refusal::new(Code::NotFound, why))?;
    Ok(Answer::Messages(vec![field(1, resource)]))
}

pub(super) fn list(call: &mut Request<'_>) -> Answered {
    let request: m::ListRequest = call.decode()?;
    let collection = Collection::open(call, request.namespace, &request.r#type)?;
    let resources = collection.read(call.world, None).into_iter();
    let messages = resources.map(|(_, resource)| field(1, resource));
    Ok(Answer::Messages(messages.collect()))
}

/// A `WatchResponse` with one event.
fn event(kind: WatchEventType, resource: &[u8], old: Option<Vec<u8>>) -> Vec<u8> {
    let event = m::WatchEvent {
        event_type: kind.into(),
        ..m::WatchEvent::default()
    };
    let old = old.map_or_default(|old| field(3, old));
    field(1, [field(1, resource), event.encode_to_vec(), old].concat())
}

/// After an empty message, a watch of one resource says at once whether it is there; a watch of all
/// lists them only if it is asked to.
pub(super) fn watch(call: &mut Request<'_>) -> Answered {
    let request: m::WatchRequest = call.decode()?;
    let collection = Collection::open(call, request.namespace, &request.r#type)?;
    let (id, options) = (request.id, request.options.unwrap_or_default());
    let mut known = collection.read(call.world, id.as_deref());
    let mut messages = vec![Vec::new()];
    if id.is_some() || options.bootstrap_contents {
        let created = |(_, it): &(_, Vec<u8>)| event(WatchEventType::Created, it, None);
        messages.extend(known.iter().map(created));
    }
    let (name, version) = (id.as_deref().unwrap_or_default(), "undefined".to_owned());
    let tombstone = collection.resource(name, version, &m::Spec::default(), false);
    if id.is_some() && known.is_empty() {
        messages.push(event(WatchEventType::Destroyed, &tombstone, None));
    } else if id.is_none() && options.bootstrap_contents && request.api_version > 0 {
        messages.push(event(WatchEventType::Bootstrapped, &tombstone, None));
    }
    Ok(Answer::Stream(Box::new(move |world: &mut World| {
        let now = collection.read(world, id.as_deref());
        for (id, new) in &now {
            let old = known.iter().position(|(known, _)| known == id);
            match old.map(|position| known.remove(position).1) {
                None => messages.push(event(WatchEventType::Created, new, None)),
                Some(old) if old == *new => {}
                old => messages.push(event(WatchEventType::Updated, new, old)),
            }
        }
        for (_, gone) in std::mem::replace(&mut known, now) {
            messages.push(event(WatchEventType::Destroyed, &gone, None));
        }
        (std::mem::take(&mut messages), false)
    })))
}
