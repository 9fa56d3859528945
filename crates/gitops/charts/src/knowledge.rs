//! The keys that a chart knows, from its defaults, templates, schema, comments and subcharts.

use serde_json::Value;

use crate::package::Package;
use crate::templates::Use;
use crate::tree;

/// How well a chart knows a key, in ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Knowledge {
    /// Nothing names it, and nothing can read it.
    Unknown,
    /// Nothing names it, but it lies in a mapping whose use is not known.
    Possible,
    /// It lies in a mapping whose keys are the user's choice.
    Free,
    /// The chart names it.
    Named,
}

/// The knowledge of a chart about a key. That of the mapping above it is taken for granted.
pub(crate) fn of(package: &Package, path: &[String]) -> Knowledge {
    let Some((first, rest)) = path.split_first() else {
        return Knowledge::Named;
    };
    let mut subcharts = package.subcharts.iter();
    if first == "global" {
        // Globals are often set for many charts at once, and any subchart may read them.
        let below = subcharts.map(|subchart| of(&subchart.package, path));
        let least = if rest.is_empty() {
            Knowledge::Named
        } else {
            Knowledge::Possible
        };
        return below.fold(own(package, path).max(least), Ord::max);
    }
    if let Some(subchart) = subcharts.find(|subchart| subchart.key == *first) {
        let of_parent = Some(own(package, path)).filter(|known| *known == Knowledge::Named);
        return of_parent.unwrap_or_else(|| of(&subchart.package, rest));
    }
    let is_for_dependencies = package.chart.dependencies.iter().any(|dependency| {
        first == "tags" || *dependency.get("alias").unwrap_or(&dependency["name"]) == **first
    });
    if is_for_dependencies {
        return Knowledge::Free;
    }
    own(package, path)
}

/// Whether a template reads a key, whatever the defaults and comments say; none if that cannot be told.
pub(crate) fn is_read(package: &Package, path: &[String]) -> Option<bool> {
    let (reads, (first, rest)) = (&package.reads, path.split_first()?);
    if reads.names(path) {
        return Some(true);
    }
    if first == "global" || reads.above(path) > Some(Use::Followed) || is_condition(package, path) {
        return None;
    }
    match package.subcharts.iter().find(|it| it.key == *first) {
        Some(subchart) => is_read(&subchart.package, rest),
        None => (!reads.has_word(path.last()?)).then_some(false),
    }
}

fn is_condition(package: &Package, path: &[String]) -> bool {
    package.chart.dependencies.iter().any(|dependency| {
        let mut conditions = dependency["condition"]
            .as_str()
            .unwrap_or_default()
            .split(',');
        conditions.any(|condition| tree::split(condition.trim()).starts_with(path))
    })
}

fn own(package: &Package, path: &[String]) -> Knowledge {
    let Some((key, parent)) = path.split_last() else {
        return Knowledge::Named;
    };
    let reads = &package.reads;
    let above = reads.above(path);
    let is_named = tree::get(&package.chart.values, path).is_some()
        || reads.names(path)
        || above == Some(Use::Handed) && reads.has_word(key)
        || is_condition(package, path)
        || package.comments.has_example(path)
        || !schemas(package, path).is_empty();
    if is_named {
        return Knowledge::Named;
    }
    let has_defaults = tree::get(&package.chart.values, parent).is_some_and(tree::has_fields);
    let is_described = parent.is_empty()
        || has_defaults
        || reads.names_below(parent)
        || schemas(package, parent)
            .iter()
            .any(|schema| tree::has_fields(&schema["properties"]));
    let is_label = !parent.is_empty() && key.contains(['.', '/']);
    if above == Some(Use::Copied) || !is_described || is_label {
        Knowledge::Free
    } else if above == Some(Use::Handed) || !has_defaults && !parent.is_empty() {
        Knowledge::Possible
    } else {
        Knowledge::Unknown
    }
}

/// The parts of the chart's schema that describe a key.
pub(crate) fn schemas<'a>(package: &'a Package, path: &[String]) -> Vec<&'a Value> {
    let Some(root) = &package.chart.schema else {
        return Vec::new();
    };
    path.iter()
        .fold(alternatives(root, vec![root]), |schemas, key| {
            let mut below = Vec::new();
            for schema in schemas {
                let patterns = tree::fields(&schema["patternProperties"]).filter(|(pattern, _)| {
                    regex::Regex::new(pattern).is_ok_and(|it| it.is_match(key))
                });
                below.extend(patterns.map(|(_, schema)| schema));
                let additional = Some(&schema["additionalProperties"]).filter(|it| it.is_object());
                below.extend(schema["properties"].get(key).or(additional));
            }
            // `false` forbids a key.
            below.retain(|schema| **schema != false);
            alternatives(root, below)
        })
}

/// Some schemas, with all that they refer to or are combined of.
fn alternatives<'a>(root: &'a Value, mut all: Vec<&'a Value>) -> Vec<&'a Value> {
    let mut next = 0;
    while let Some(&schema) = all.get(next) {
        let reference = schema["$ref"]
            .as_str()
            .and_then(|text| root.pointer(text.strip_prefix('#')?));
        let lists = ["allOf", "anyOf", "oneOf"].into_iter();
        let branches = ["then", "else"]
            .into_iter()
            .filter_map(|key| schema.get(key));
        for other in lists
            .flat_map(|key| tree::items(&schema[key]))
            .chain(branches)
            .chain(reference)
        {
            // References may be cyclic.
            if !all.iter().any(|known| std::ptr::eq(*known, other)) {
                all.push(other);
            }
        }
        next += 1;
    }
    all
}
