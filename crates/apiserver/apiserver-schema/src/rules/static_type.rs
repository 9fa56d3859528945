//! Static types of expressions, as cel-go has them: type variables stand for what is not known yet.

use std::collections::HashMap;
use std::fmt;

use super::described::Described;
use crate::node::{Additional, ValueType};

/// Types with more parts than this are not followed: they can double with each step of an
/// expression.
const MOST_PARTS: usize = 1000;

pub(super) const BOOL: Type<'static> = Type::Plain("bool");
pub(super) const INT: Type<'static> = Type::Plain("int");
pub(super) const STRING: Type<'static> = Type::Plain("string");

/// What is known about the value of an expression.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Type<'a> {
    /// Anything: whether it fits turns out when it is evaluated.
    Dyn,
    /// A type without parts, by its name.
    Plain(&'static str),
    List(Box<Type<'a>>),
    /// Keys and values.
    Map(Box<(Type<'a>, Type<'a>)>),
    Optional(Box<Type<'a>>),
    /// A type as a value.
    Named(Box<Type<'a>>),
    /// An object with the fields of its schema.
    Object(Described<'a>),
    /// A type that is not known yet.
    Variable(usize),
}

impl<'a> Type<'a> {
    /// The type of a value; nothing where the schema leaves open what it is, or what is in it.
    /// Rules cannot see such values.
    pub(super) fn of(value: Described<'a>) -> Option<Self> {
        let node = value.node;
        if node.int_or_string {
            return Some(Type::Dyn);
        }
        Some(match (node.value_type?, node.limits.format.as_deref()) {
            (ValueType::Boolean, _) => BOOL,
            (ValueType::Integer, _) => INT,
            (ValueType::Number, _) => Type::Plain("double"),
            (ValueType::String, Some("date" | "date-time")) => Type::Plain("timestamp"),
            (ValueType::String, Some("duration")) => Type::Plain("duration"),
            (ValueType::String, Some("byte")) => Type::Plain("bytes"),
            (ValueType::String, _) => STRING,
            (ValueType::Array, _) => Type::List(Box::new(Self::of(value.element()?)?)),
            (ValueType::Object, _) => match node.additional_properties {
                Some(Additional::Values(_)) => {
                    Type::Map(Box::new((STRING, Self::of(value.element()?)?)))
                }
                _ => Type::Object(value),
            },
        })
    }

    /// Whether null may stand for a value of this type. `nullable` in a schema changes nothing.
    fn takes_null(&self) -> bool {
        match self {
            Type::Plain(name) => {
                !["bool", "bytes", "double", "int", "string", "uint"].contains(name)
            }
            Type::Dyn | Type::Optional(_) | Type::Object(_) => true,
            Type::List(_) | Type::Map(_) | Type::Named(_) | Type::Variable(_) => false,
        }
    }

    /// The same type with something else in place of its variables.
    pub(super) fn replace(&self, variable: &dyn Fn(usize) -> Type<'a>) -> Type<'a> {
        let inner = |part: &Type<'a>| Box::new(part.replace(variable));
        match self {
            Type::Variable(index) => variable(*index),
            Type::List(item) => Type::List(inner(item)),
            Type::Map(entry) => Type::Map(Box::new((
                entry.0.replace(variable),
                entry.1.replace(variable),
            ))),
            Type::Optional(value) => Type::Optional(inner(value)),
            Type::Named(named) => Type::Named(inner(named)),
            Type::Dyn | Type::Plain(_) | Type::Object(_) => self.clone(),
        }
    }

    fn parts(&self) -> Vec<&Type<'a>> {
        match self {
            Type::List(part) | Type::Optional(part) | Type::Named(part) => vec![part],
            Type::Map(entry) => vec![&entry.0, &entry.1],
            Type::Dyn | Type::Plain(_) | Type::Object(_) | Type::Variable(_) => Vec::new(),
        }
    }

    fn size(&self) -> usize {
        1 + self.parts().into_iter().map(Type::size).sum::<usize>()
    }

    /// This type, or anything if it has too many parts.
    pub(super) fn within_bounds(self) -> Self {
        if self.size() > MOST_PARTS {
            return Type::Dyn;
        }
        self
    }

    /// Whether this type covers all that the other covers.
    fn is_as_general_as(&self, other: &Self) -> bool {
        match (self, other) {
            (Type::Dyn | Type::Variable(_), _) | (Type::Named(_), Type::Named(_)) => true,
            (Type::List(a), Type::List(b)) | (Type::Optional(a), Type::Optional(b)) => {
                a.is_as_general_as(b)
            }
            (Type::Map(a), Type::Map(b)) => {
                a.0.is_as_general_as(&b.0) && a.1.is_as_general_as(&b.1)
            }
            _ => self == other,
        }
    }

    /// The one of two types that covers more.
    pub(super) fn or_more_general(self, other: Self) -> Self {
        if self.is_as_general_as(&other) {
            self
        } else {
            other
        }
    }
}

/// As in a message: `map(string, int)`.
impl fmt::Display for Type<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Dyn | Type::Variable(_) => formatter.write_str("dyn"),
            Type::Plain(name) => formatter.write_str(name),
            Type::List(item) => write!(formatter, "list({item})"),
            Type::Map(entry) => write!(formatter, "map({}, {})", entry.0, entry.1),
            Type::Optional(value) => write!(formatter, "optional_type({value})"),
            Type::Named(named) => write!(formatter, "type({named})"),
            Type::Object(_) => formatter.write_str("object"),
        }
    }
}

/// What type variables stand for.
#[derive(Default)]
pub(super) struct Variables<'a> {
    known: HashMap<usize, Type<'a>>,
    count: usize,
    /// What the present attempt has changed, with what was there before.
    changes: Vec<(usize, Option<Type<'a>>)>,
}

impl<'a> Variables<'a> {
    /// Gives out new variables; the first of `count`.
    pub(super) fn add(&mut self, count: usize) -> usize {
        self.count += count;
        self.count - count
    }

    /// Whether each type fits the other at the same place. Then variables stand for what makes
    /// them fit; or else nothing changes.
    pub(super) fn unify(&mut self, given: &[Type<'a>], wanted: &[Type<'a>]) -> bool {
        self.changes.clear();
        let mut pairs = given.iter().zip(wanted);
        if given.len() == wanted.len() && pairs.all(|(given, wanted)| self.fits(given, wanted)) {
            return true;
        }
        while let Some((variable, before)) = self.changes.pop() {
            match before {
                Some(before) => self.known.insert(variable, before),
                None => self.known.remove(&variable),
            };
        }
        false
    }

    /// A type with all that is known of its variables.
    pub(super) fn resolve(&self, value_type: &Type<'a>) -> Type<'a> {
        value_type.replace(&|variable| match self.known.get(&variable) {
            Some(known) => self.resolve(known),
            None => Type::Variable(variable),
        })
    }

    fn fits(&mut self, given: &Type<'a>, wanted: &Type<'a>) -> bool {
        if let Type::Variable(variable) = wanted
            && let Some(fits) = self.bind(*variable, given)
        {
            return fits;
        }
        match (given, wanted) {
            (Type::Variable(variable), _) => self.bind(*variable, wanted) == Some(true),
            (Type::Dyn, _) | (_, Type::Dyn) | (Type::Named(_), Type::Named(_)) => true,
            (Type::Plain("null"), other) | (other, Type::Plain("null")) => other.takes_null(),
            (Type::List(a), Type::List(b)) | (Type::Optional(a), Type::Optional(b)) => {
                self.fits(a, b)
            }
            (Type::Map(a), Type::Map(b)) => self.fits(&a.0, &b.0) && self.fits(&a.1, &b.1),
            _ => given == wanted,
        }
    }

    /// Lets a variable stand for a type, too, if that fits what it stands for already. Nothing if
    /// it stands for nothing yet and is itself a part of the type.
    fn bind(&mut self, variable: usize, value_type: &Type<'a>) -> Option<bool> {
        if *value_type == Type::Variable(variable) {
            return Some(true);
        }
        let known = self.known.get(&variable).cloned();
        let is_known = known.is_some();
        let bound = match known {
            Some(known) if !self.fits(value_type, &known) => return Some(false),
            Some(known) => value_type.clone().or_more_general(known),
            None => value_type.clone(),
        };
        if !self.mentions(&bound, variable) {
            let before = self.known.insert(variable, bound);
            self.changes.push((variable, before));
            return Some(true);
        }
        is_known.then_some(true)
    }

    fn mentions(&self, value_type: &Type<'a>, variable: usize) -> bool {
        match value_type {
            Type::Variable(other) => {
                let known = self.known.get(other);
                *other == variable || known.is_some_and(|known| self.mentions(known, variable))
            }
            _ => value_type
                .parts()
                .iter()
                .any(|part| self.mentions(part, variable)),
        }
    }
}
