//! Strategic merge patches, as kustomize applies them.
//!
//! Mappings are merged, and `null` removes a field. Lists are replaced, except for the associative lists of
//! built-in kinds ([`shapes`], [`lists`]).
//!
//! kustomize walks through the whole object, also where the patch has no fields: two items with the same merge key
//! become one there, too.

pub(super) mod blanks;
mod lists;
mod shapes;

use crate::source::Location;
use crate::yaml::{Field, Node, Shared, Value};

use super::object::Object;
use shapes::Shape;

/// Merges `patch` into an object. False if the patch deletes it. The error names a field of another type.
pub(super) fn merge(object: &mut Object, mut patch: Node) -> Result<bool, String> {
    let shape = Shape::of(object);
    blanks::remove(&mut object.node, shape);
    let outcome = walk(Some(&mut object.node), Change::To(&mut patch), shape);
    match outcome.map_err(|mismatch| mismatch.to_string())? {
        // `$patch: replace` for the whole object has no effect in kustomize.
        Outcome::Kept | Outcome::New(_) => Ok(true),
        Outcome::Gone => Ok(false),
    }
}

/// The change of a node.
enum Change<'a> {
    Nothing,
    To(&'a mut Node),
    /// The node comes from the patch: only its directives are applied.
    Itself,
}

impl Change<'_> {
    /// Reborrows the change.
    fn again(&mut self) -> Change<'_> {
        match self {
            Self::Nothing => Change::Nothing,
            Self::To(patch) => Change::To(patch),
            Self::Itself => Change::Itself,
        }
    }

    fn of_field(&mut self, name: &str) -> Change<'_> {
        match self {
            Self::To(patch) => patch.get_mut(name).map_or(Change::Nothing, Change::To),
            Self::Nothing => Change::Nothing,
            Self::Itself => Change::Itself,
        }
    }
}

/// The result for a node.
enum Outcome {
    /// The existing node, changed in place.
    Kept,
    /// A new node.
    New(Node),
    Gone,
}

/// The patch has another type of node than the object.
struct Mismatch {
    /// The keys, innermost first.
    path: Vec<String>,
    what: String,
}

impl Mismatch {
    fn new(what: impl Into<String>) -> Self {
        Self {
            path: Vec::new(),
            what: what.into(),
        }
    }

    fn between(known: &Node, patch: &Node) -> Self {
        let (known, patch) = (form(known), form(patch));
        Self::new(format!(
            "the object has {known} there, and the patch {patch}"
        ))
    }
}

impl std::fmt::Display for Mismatch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let path: Vec<&str> = self.path.iter().rev().map(String::as_str).collect();
        match path.is_empty() {
            true => self.what.fmt(formatter),
            false => write!(formatter, "{}: {}", path.join("."), self.what),
        }
    }
}

fn form(node: &Node) -> &'static str {
    match node.value {
        Value::Mapping(_) => "a mapping",
        Value::Sequence(_) => "a list",
        _ => "a plain value",
    }
}

fn walk(
    known: Option<&mut Node>,
    change: Change<'_>,
    shape: &'static Shape,
) -> Result<Outcome, Mismatch> {
    let Some(known) = known.filter(|known| !known.is_null() || matches!(change, Change::Nothing))
    else {
        return add(change, shape);
    };
    if let Change::To(patch) = &change {
        if patch.is_null() {
            return Ok(Outcome::Gone);
        }
        if form(known) != form(patch) {
            return Err(Mismatch::between(known, patch));
        }
    }
    match (&known.value, shape.merged_by) {
        (Value::Mapping(_), _) => merge_mapping(known, change, shape),
        (Value::Sequence(_), Some(keys)) => lists::merge(known, change, keys, shape),
        _ => Ok(match change {
            Change::To(patch) => Outcome::New(patch.clone()),
            Change::Nothing | Change::Itself => Outcome::Kept,
        }),
    }
}

/// Adds a node that exists in the patch alone.
fn add(change: Change<'_>, shape: &'static Shape) -> Result<Outcome, Mismatch> {
    let Change::To(patch) = change else {
        return Ok(Outcome::Gone);
    };
    match (&patch.value, shape.merged_by) {
        (Value::Null, _) => return Ok(Outcome::Gone),
        (Value::Mapping(_), _) => {
            // An invalid directive is an error only if there is something to change.
            if let Ok(Directive::Delete) = directive(patch) {
                return Ok(Outcome::Gone);
            }
            merge_fields(patch, Change::Itself, shape)?;
        }
        (Value::Sequence(_), Some(keys)) => lists::merge_items(patch, Change::Itself, keys, shape)?,
        _ => {}
    }
    Ok(Outcome::New(patch.clone()))
}

fn merge_mapping(
    known: &mut Node,
    change: Change<'_>,
    shape: &'static Shape,
) -> Result<Outcome, Mismatch> {
    match change {
        Change::Nothing => merge_fields(known, Change::Nothing, shape)?,
        Change::Itself => {
            if directive(known)? == Directive::Delete {
                return Ok(Outcome::Gone);
            }
            merge_fields(known, Change::Itself, shape)?;
        }
        Change::To(patch) => match directive(patch)? {
            Directive::Delete => return Ok(Outcome::Gone),
            Directive::Replace => {
                merge_fields(patch, Change::Itself, shape)?;
                return Ok(Outcome::New(patch.clone()));
            }
            Directive::Merge => merge_fields(known, Change::To(patch), shape)?,
        },
    }
    Ok(Outcome::Kept)
}

/// A key as it is written.
struct Name {
    text: Box<str>,
    at: Location,
    is_quoted: bool,
}

fn merge_fields(
    known: &mut Node,
    mut change: Change<'_>,
    shape: &'static Shape,
) -> Result<(), Mismatch> {
    let names = |node: &Node| -> Vec<Name> {
        let name = |field: &Field| Name {
            text: field.key.clone(),
            at: field.key_at,
            is_quoted: field.is_quoted,
        };
        node.fields().iter().map(name).collect()
    };
    let mut places = match &change {
        Change::To(patch) => names(patch),
        Change::Itself => names(known),
        Change::Nothing => Vec::new(),
    };
    // A node without a patch and without associative lists cannot change.
    for name in shape.known_fields() {
        if known.get(name).is_some() && !places.iter().any(|place| *place.text == *name) {
            places.push(Name {
                text: name.into(),
                at: known.at,
                is_quoted: false,
            });
        }
    }
    for name in places {
        let text = &*name.text;
        let outcome = walk(
            known.get_mut(text),
            change.of_field(text),
            shape.field(text),
        );
        let outcome = outcome.map_err(|mut mismatch| {
            mismatch.path.push(text.to_owned());
            mismatch
        })?;
        match outcome {
            Outcome::Kept => {}
            Outcome::Gone => drop(known.remove(text)),
            Outcome::New(node) => set_field(known, name, node),
        }
    }
    Ok(())
}

fn set_field(mapping: &mut Node, name: Name, node: Node) {
    if let Some(field) = mapping.get_mut(&name.text) {
        *field = node;
    } else if let Value::Mapping(fields) = &mut mapping.value {
        fields.push(Field {
            key: name.text,
            key_at: name.at,
            is_quoted: name.is_quoted,
            node,
        });
    }
}

/// The `$patch` directive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Directive {
    Merge,
    Replace,
    Delete,
}

const DIRECTIVE: &str = "$patch";

impl Directive {
    fn parse(text: &str) -> Result<Self, Mismatch> {
        match text {
            "merge" => Ok(Self::Merge),
            "replace" => Ok(Self::Replace),
            "delete" => Ok(Self::Delete),
            other => Err(Mismatch::new(format!(
                "{DIRECTIVE} is merge, replace or delete, and not {other:?}"
            ))),
        }
    }
}

/// Removes the directive from a mapping. The default is to merge.
fn directive(mapping: &mut Node) -> Result<Directive, Mismatch> {
    let Some(written) = mapping.get(DIRECTIVE) else {
        return Ok(Directive::Merge);
    };
    let directive = Directive::parse(written.scalar_text().unwrap_or_default())?;
    mapping.remove(DIRECTIVE);
    Ok(directive)
}

/// Mutable access to the items of a list.
fn items_mut(list: &mut Node) -> &mut Shared<Node> {
    if !matches!(list.value, Value::Sequence(_)) {
        list.value = Value::Sequence(Shared::default());
    }
    match &mut list.value {
        Value::Sequence(items) => items,
        _ => unreachable!("it was made a list"),
    }
}
