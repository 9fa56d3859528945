//! Streaming encoder for the items of a list. Most lists are sent as they are: their items are
//! written one by one, so that ten thousand Pods are never there as ten thousand trees.

use std::sync::Arc;

use http::StatusCode;
use serde_json::{Value, json};

use crate::registry::Kind;
use crate::request::media::{Encoding, Form, Wanted};
use crate::response::Answer;

/// What was selected so far.
pub(super) struct Items {
    kind: Arc<Kind>,
    kept: Kept,
}

enum Kept {
    /// To be brought into another form.
    Objects(Vec<Value>),
    /// Written, with commas between them.
    Json { text: Vec<u8>, count: usize },
}

impl Items {
    /// No items, of a list that is wanted in a form.
    pub(super) fn new(kind: &Arc<Kind>, wanted: Wanted) -> Self {
        let is_sent_as_it_is =
            wanted.form == Form::Object && wanted.encoding != Encoding::Yaml && !wanted.pretty;
        let kept = if is_sent_as_it_is {
            let text = Vec::new();
            Kept::Json { text, count: 0 }
        } else {
            Kept::Objects(Vec::new())
        };
        let kind = kind.clone();
        Self { kind, kept }
    }

    /// Adds an object. Items of built-in kinds do not repeat their type.
    pub(super) fn push(&mut self, mut object: Value) {
        if self.kind.custom().is_none()
            && let Some(map) = object.as_object_mut()
        {
            map.shift_remove("kind");
            map.shift_remove("apiVersion");
        }
        match &mut self.kept {
            Kept::Objects(objects) => objects.push(object),
            Kept::Json { text, count } => {
                if *count > 0 {
                    text.push(b',');
                }
                serde_json::to_writer(text, &object).expect("a JSON value can be written");
                *count += 1;
            }
        }
    }

    /// The list.
    pub(super) fn answer(self, metadata: &Value) -> Answer {
        let (kind, api_version) = (&self.kind.list_kind, self.kind.api_version());
        match self.kept {
            Kept::Objects(items) => Answer::Object {
                code: StatusCode::OK,
                value: json!({
                    "kind": kind,
                    "apiVersion": api_version,
                    "metadata": metadata,
                    "items": items,
                }),
                kind: self.kind,
            },
            Kept::Json { text, .. } => {
                let kind = json!(kind);
                let api_version = json!(api_version);
                let head = format!(
                    r#"{{"kind":{kind},"apiVersion":{api_version},"metadata":{metadata},"items":["#
                );
                Answer::bytes("application/json", [head.as_bytes(), &text, b"]}"].concat())
            }
        }
    }
}
