//! The values that the templates of a chart get, as Helm 4.2 makes them: defaults beneath ours, null that deletes,
//! subcharts with conditions, tags and imports, globals.

use nico_chart_registry::merge;
use serde_json::{Map, Value};

use crate::package::Package;
use crate::tree::{self, Path};

/// A chart with our values.
pub(crate) struct Installation<'a> {
    /// The chart.
    pub(crate) package: &'a Package,
    /// The values of the chart, and those of each subchart under its key.
    pub(crate) values: Value,
    /// The chart and the subcharts that are switched on, each with the path of its values.
    pub(crate) parts: Vec<(Path, &'a Package)>,
}

/// A chart, its defaults with those that it imports, and the subcharts that are switched on.
struct Enabled<'a> {
    package: &'a Package,
    defaults: Value,
    subcharts: Vec<(&'a str, Enabled<'a>)>,
}

impl<'a> Installation<'a> {
    pub(crate) fn new(package: &'a Package, ours: &Value) -> Self {
        let mut with_all = ours.clone();
        Enabled::of(package, None, &[]).coalesce(&mut with_all, false);
        let enabled = Enabled::of(package, Some(&with_all), &[]);
        let mut values = ours.clone();
        enabled.coalesce(&mut values, false);
        let mut parts = Vec::new();
        enabled.list(Vec::new(), &mut parts);
        Self {
            package,
            values,
            parts,
        }
    }

    /// The innermost chart that a value belongs to.
    pub(crate) fn owner(&self, path: &[String]) -> &'a Package {
        let found = self.parts.iter().rfind(|(at, _)| path.starts_with(at));
        found.map_or(self.package, |(_, package)| package)
    }

    /// The defaults of the chart and of the subcharts that are switched on.
    pub(crate) fn defaults(&self) -> Value {
        let mut defaults = tree::empty();
        for (path, package) in self.parts.iter().rev() {
            merge(
                &mut defaults,
                &tree::nested(path, package.chart.values.clone()),
            );
        }
        defaults
    }
}

impl<'a> Enabled<'a> {
    /// Without `values`, all subcharts are switched on, and nothing is imported.
    fn of(package: &'a Package, values: Option<&Value>, path: &[String]) -> Self {
        let subcharts = package.subcharts.iter().filter(|subchart| {
            values.is_none_or(|values| is_enabled(&subchart.declaration, values, path))
        });
        let subcharts = subcharts.map(|subchart| {
            let path = tree::child(path, &subchart.key);
            (&*subchart.key, Self::of(&subchart.package, values, &path))
        });
        let mut enabled = Self {
            package,
            defaults: package.chart.values.clone(),
            subcharts: subcharts.collect(),
        };
        if values.is_some() && !package.chart.dependencies.is_empty() {
            enabled.import();
        }
        enabled
    }

    /// Puts the defaults of the subcharts, and their `import-values`, beneath those of the chart.
    fn import(&mut self) {
        let mut all = tree::empty();
        self.coalesce(&mut all, true);
        let mut imported = tree::empty();
        let subcharts = self.package.subcharts.iter();
        for subchart in subcharts.filter(|one| self.subcharts.iter().any(|on| on.0 == one.key)) {
            for import in tree::items(&subchart.declaration["import-values"]) {
                let path = |key| tree::split(import[key].as_str().unwrap_or_default());
                let (from, to) = match import.as_str() {
                    Some(name) => (tree::split(&format!("exports.{name}")), Vec::new()),
                    None => (path("child"), path("parent")),
                };
                let table = tree::get(&all[&subchart.key], &from).filter(|one| one.is_object());
                if let Some(table) = table {
                    fill(&mut imported, &tree::nested(&to, table.clone()), true);
                }
            }
        }
        fill(&mut all, &imported, true);
        self.defaults = all;
    }

    fn coalesce(&self, values: &mut Value, keeps_null: bool) {
        let Value::Object(values) = values else {
            return;
        };
        for (key, default) in tree::fields(&self.defaults) {
            // A null for a subchart has to reach the defaults of that one.
            let is_subchart = self.subcharts.iter().any(|(name, _)| name == key);
            let cleaned = |keeps_null| match keeps_null {
                true => default.clone(),
                false => without_nulls(default),
            };
            match values.get_mut(key) {
                Some(Value::Null) if !keeps_null => drop(values.shift_remove(key)),
                Some(ours) => {
                    let keeps_null = keeps_null || is_subchart;
                    fill(ours, &cleaned(keeps_null), keeps_null);
                }
                None if default.is_null() && !keeps_null => {}
                None => drop(values.insert(key.clone(), cleaned(keeps_null))),
            }
        }
        let globals = values.get("global").cloned().unwrap_or_else(tree::empty);
        for (key, subchart) in &self.subcharts {
            let own = values.entry(*key).or_insert_with(tree::empty);
            if let Value::Object(own) = own {
                inherit(own, &globals);
            }
            subchart.coalesce(own, keeps_null);
        }
    }

    fn list(&self, path: Path, parts: &mut Vec<(Path, &'a Package)>) {
        let index = parts.len();
        parts.push((path, self.package));
        for (key, subchart) in &self.subcharts {
            subchart.list(tree::child(&parts[index].0, key), parts);
        }
    }
}

/// The first condition that is a boolean decides; without one, the tags do.
fn is_enabled(declaration: &Value, values: &Value, path: &[String]) -> bool {
    let conditions = declaration["condition"].as_str().unwrap_or_default();
    let condition = conditions.trim().split(',').find_map(|condition| {
        tree::get(values, &[path, &tree::split(condition)].concat())?.as_bool()
    });
    let tags = tree::items(&declaration["tags"]).iter();
    let tags = tags.filter_map(|tag| values["tags"][tag.as_str()?].as_bool());
    condition.or(tags.max()).unwrap_or(true)
}

/// Adds the defaults that a mapping lacks. Unless it is kept, our null deletes a default.
fn fill(ours: &mut Value, defaults: &Value, keeps_null: bool) {
    let Value::Object(ours) = ours else {
        return;
    };
    for (key, default) in tree::fields(defaults) {
        match ours.get_mut(key) {
            Some(Value::Null) if !keeps_null && !default.is_null() => drop(ours.shift_remove(key)),
            Some(value) => fill(value, default, keeps_null),
            None => drop(ours.insert(key.clone(), default.clone())),
        }
    }
}

/// Lays the globals of a chart over those of its subchart. A mapping and another value do not replace each other.
fn inherit(subchart: &mut Map<String, Value>, globals: &Value) {
    let Value::Object(own) = subchart.entry("global").or_insert_with(tree::empty) else {
        return;
    };
    for (key, global) in tree::fields(globals) {
        let known = own.entry(key).or_insert_with(|| global.clone());
        if known.is_object() == global.is_object() {
            merge(known, global);
        }
    }
}

fn without_nulls(value: &Value) -> Value {
    if !value.is_object() {
        return value.clone();
    }
    let fields = tree::fields(value).filter(|(_, value)| !value.is_null());
    fields
        .map(|(key, value)| (key.clone(), without_nulls(value)))
        .collect()
}
