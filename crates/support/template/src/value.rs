//! The values of a template, with their Go types.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::Value as Json;

/// The type of sprig's lists.
pub(super) const LIST: &str = "[]interface {}";

/// The type of sprig's dictionaries.
pub(super) const DICT: &str = "map[string]interface {}";

/// A Go value. As in Go, the clones of a list or a map share its content.
#[derive(Clone, PartialEq)]
pub struct Value {
    /// The name of the Go type. Talos' own types have no package in their names.
    pub(super) kind: &'static str,
    pub(super) data: Data,
}

#[derive(Clone, PartialEq)]
pub(super) enum Data {
    /// Null is the nil of any type. Bytes, times, versions, URLs and addresses are held as text.
    Scalar(Json),
    List(Rc<RefCell<Vec<Value>>>),
    Map(Map),
    /// The fields, and the results of the methods that only return a field.
    Struct(Rc<Members>, Rc<Members>),
}

pub(super) type Map = Rc<RefCell<BTreeMap<String, Value>>>;
type Members = [(&'static str, Value)];

/// The type of the items of a list or a map.
pub fn element_type(kind: &'static str) -> &'static str {
    let element = kind.strip_prefix("[]").or(kind.strip_prefix("map[string]"));
    element.unwrap_or("interface {}")
}

impl From<Json> for Value {
    fn from(json: Json) -> Self {
        let kind = match json {
            Json::Array(items) => return Self::list(LIST, items.into_iter().map(Self::from)),
            Json::Object(all) => {
                return Self::map(DICT, all.into_iter().map(|(k, it)| (k, it.into())));
            }
            Json::Null => "<nil>",
            Json::Bool(_) => "bool",
            Json::String(_) => "string",
            _ if json.is_f64() => "float64",
            Json::Number(_) => "int",
        };
        let data = Data::Scalar(json);
        Self { kind, data }
    }
}

impl Default for Value {
    fn default() -> Self {
        Json::Null.into()
    }
}

impl Value {
    /// A value with the type that JSON gives it.
    pub fn of(json: impl Into<Json>) -> Self {
        Self::from(json.into())
    }

    /// A value of a type.
    pub fn new(kind: &'static str, json: impl Into<Json>) -> Self {
        Self::of(json).cast(kind)
    }

    /// A slice of a type.
    pub fn list(kind: &'static str, items: impl IntoIterator<Item = Self>) -> Self {
        let data = Data::List(Rc::new(Vec::from_iter(items).into()));
        Self { kind, data }
    }

    /// A map of a type.
    pub fn map(kind: &'static str, all: impl IntoIterator<Item = (String, Self)>) -> Self {
        let data = Data::Map(Rc::new(BTreeMap::from_iter(all).into()));
        Self { kind, data }
    }

    /// A struct, with its fields and the results of its simple methods.
    pub fn record(
        kind: &'static str,
        fields: impl Into<Rc<Members>>,
        methods: impl Into<Rc<Members>>,
    ) -> Self {
        let data = Data::Struct(fields.into(), methods.into());
        Self { kind, data }
    }

    /// The zero value of a type other than a struct.
    pub fn zero(kind: &'static str) -> Self {
        match Self::default().cast(kind).reflect_kind() {
            "string" => Self::new(kind, ""),
            "bool" => Self::of(false),
            other if other.contains("int") => Self::new(kind, 0),
            _ => Self::new(kind, ()),
        }
    }

    /// Gives the value a type, and its items the element type of that type.
    pub(super) fn cast(self, kind: &'static str) -> Self {
        let item = |it: &Self| it.clone().cast(element_type(kind));
        match &self.data {
            _ if kind == "interface {}" => self,
            Data::List(items) => Self::list(kind, items.borrow().iter().map(item)),
            Data::Map(all) => Self::map(
                kind,
                all.borrow().iter().map(|(k, it)| (k.clone(), item(it))),
            ),
            _ => Self { kind, ..self },
        }
    }

    /// Replaces a field of a struct.
    pub fn set_field(&mut self, name: &str, value: Self) {
        if let Data::Struct(fields, _) = &mut self.data
            && let Some(field) = Rc::make_mut(fields).iter_mut().find(|it| it.0 == name)
        {
            field.1 = value;
        }
    }

    /// A field of a struct, the result of one of its simple methods, or an entry of a map.
    pub fn get(&self, name: &str) -> Option<Self> {
        match &self.data {
            Data::Map(all) => all.borrow().get(name).cloned(),
            Data::Struct(fields, methods) => {
                let mut members = fields.iter().chain(methods.iter());
                members.find(|it| it.0 == name).map(|it| it.1.clone())
            }
            _ => None,
        }
    }

    pub(super) fn scalar(&self) -> Option<&Json> {
        match &self.data {
            Data::Scalar(json) => Some(json),
            _ => None,
        }
    }

    pub(super) fn as_str(&self) -> Option<&str> {
        self.scalar()?.as_str()
    }

    pub(super) fn as_i64(&self) -> Option<i64> {
        self.scalar()?.as_i64()
    }

    /// Whether this is the nil that has no type.
    pub(super) fn is_unset(&self) -> bool {
        self.kind == "<nil>"
    }

    pub(super) fn is_nil(&self) -> bool {
        self.scalar().is_some_and(Json::is_null)
    }

    /// The items of a list.
    pub(super) fn items(&self) -> Option<Vec<Self>> {
        match &self.data {
            Data::List(items) => Some(items.borrow().clone()),
            _ if !self.kind.starts_with("[]") => None,
            _ => {
                let bytes = self.as_str().unwrap_or_default().bytes();
                Some(bytes.map(|it| Self::new("uint8", it)).collect())
            }
        }
    }

    /// The entries of a map.
    pub(super) fn entries(&self) -> Option<BTreeMap<String, Self>> {
        match &self.data {
            Data::Map(all) => Some(all.borrow().clone()),
            _ => self.kind.starts_with("map[").then(BTreeMap::new),
        }
    }

    /// Go's `reflect.Kind`.
    pub(super) fn reflect_kind(&self) -> &'static str {
        match self.kind {
            kind if kind.starts_with('*') => "ptr",
            kind if kind.starts_with("[]") => "slice",
            kind if kind.starts_with("map[") => "map",
            _ if matches!(self.data, Data::Struct(..)) => "struct",
            "time.Time" | "semver.Version" | "netip.Addr" | "netip.Prefix" => "struct",
            "time.Month" | "time.Weekday" | "machine.Type" | "EncryptionProviderType" => "int",
            "time.Duration" => "int64",
            "FileMode" => "uint32",
            "DiskSize" => "uint64",
            "config.NodeRole" | "clusterToken" => "string",
            "<nil>" => "invalid",
            kind => kind,
        }
    }

    /// False for the empty value of each type. A pointer to `false` is true.
    pub fn is_true(&self) -> bool {
        match &self.data {
            Data::List(items) => !items.borrow().is_empty(),
            Data::Map(all) => !all.borrow().is_empty(),
            Data::Struct(..) => true,
            Data::Scalar(json) if self.kind.starts_with('*') => !json.is_null(),
            Data::Scalar(json) if self.kind == "complex128" => json != "(0+0i)",
            Data::Scalar(json) => {
                !(json.is_null() || json == false || json == "" || json.as_f64() == Some(0.0))
            }
        }
    }

    /// A copy without Go's types.
    pub fn plain(&self) -> Json {
        match &self.data {
            Data::Scalar(json) => json.clone(),
            Data::List(items) => items.borrow().iter().map(Self::plain).collect(),
            Data::Map(all) => (all.borrow().iter().map(|(key, it)| (key, it.plain()))).collect(),
            Data::Struct(fields, _) => fields.iter().map(|(key, it)| (*key, it.plain())).collect(),
        }
    }

    /// A copy that shares nothing.
    pub(super) fn deep_copy(&self) -> Self {
        match &self.data {
            // Sprig does not copy private fields, and these types have no others.
            Data::Scalar(Json::String(_)) if self.kind.contains("netip.") => {
                Self::new(self.kind, "")
            }
            Data::Scalar(_) if self.kind.contains("semver.") => Self::new(self.kind, "0.0.0"),
            Data::Scalar(_) => self.clone(),
            Data::List(items) => Self::list(self.kind, items.borrow().iter().map(Self::deep_copy)),
            Data::Map(all) => {
                let all = all.borrow();
                Self::map(
                    self.kind,
                    all.iter().map(|(key, it)| (key.clone(), it.deep_copy())),
                )
            }
            Data::Struct(fields, methods) => {
                let fields = fields.iter().map(|(key, it)| (*key, it.deep_copy()));
                Self::record(self.kind, Vec::from_iter(fields), methods.clone())
            }
        }
    }

    /// Whether the value is `map` itself, or contains it at any depth.
    pub(super) fn reaches(&self, map: &Map) -> bool {
        match &self.data {
            Data::Scalar(_) => false,
            Data::List(items) => items.borrow().iter().any(|it| it.reaches(map)),
            Data::Map(all) => {
                Rc::ptr_eq(all, map) || all.borrow().values().any(|it| it.reaches(map))
            }
            Data::Struct(fields, _) => fields.iter().any(|it| it.1.reaches(map)),
        }
    }
}
