//! Container images that change with a chart, and tags of ours that stay behind.

use std::collections::{BTreeMap, BTreeSet};

use nico_gitops::Severity;
use nico_gitops::diff::images::image;
use nico_gitops::kustomize::Object;
use nico_gitops::yaml::Node;
use nico_versions::Version;
use serde_json::Value;

use super::Comparison;
use crate::coalesce::Installation;
use crate::finding::{Finding, Topic};
use crate::tree;
use crate::values::has_unknown;

/// Tags by the name of the image.
type Images = BTreeMap<String, BTreeSet<String>>;

pub(super) fn compare(comparison: &Comparison<'_>) -> Vec<Finding> {
    let [old, new] = match comparison.objects() {
        Some(objects) => objects.map(in_objects),
        None => [&comparison.old, &comparison.new].map(in_values),
    };
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let listed = |tags: &BTreeSet<String>| Vec::from_iter(tags.iter().cloned()).join(", ");
    let changes = names.into_iter().filter_map(|name| {
        let message = match (old.get(name).map(listed), new.get(name).map(listed)) {
            (Some(old), Some(new)) if old != new => format!("{name} {old} → {new}"),
            (None, Some(new)) => format!("{name} {new} is new"),
            (Some(old), None) => format!("{name} {old} is no longer used"),
            _ => return None,
        };
        Some(Finding::new(Severity::Info, Topic::Image, message))
    });
    changes.chain(lagging(comparison)).collect()
}

/// True for the keys that name an image.
pub(super) fn is_about_image(path: &[String]) -> bool {
    let is_image = |key: &String| key.to_lowercase().ends_with("image");
    match path {
        [.., key] if is_image(key) || key == "tag" || key.to_lowercase().ends_with("digest") => {
            true
        }
        [.., parent, key] if is_image(parent) && (key.starts_with("digest") || key == "sha") => {
            true
        }
        [.., parent, key] => {
            is_image(parent) && ["name", "registry", "repository"].contains(&&**key)
        }
        _ => false,
    }
}

/// The name of an image, and its tag or else the start of its digest.
fn split(image: &str) -> (&str, &str) {
    let (named, digest) = image.split_once('@').unwrap_or((image, "latest"));
    let tagged = named.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    tagged.unwrap_or((named, digest.get(..19).unwrap_or(digest)))
}

fn collect(images: impl IntoIterator<Item = String>) -> Images {
    let mut all = Images::new();
    for image in images {
        let (name, tag) = split(&image);
        all.entry(name.to_owned())
            .or_default()
            .insert(tag.to_owned());
    }
    all
}

fn in_objects(objects: &[Object]) -> Images {
    let objects = objects
        .iter()
        .filter(|object| object.kind() != "CustomResourceDefinition");
    let mut open: Vec<&Node> = objects.filter_map(|object| object.spec(&[])).collect();
    let mut images = Vec::new();
    while let Some(node) = open.pop() {
        images.extend(image(node));
        open.extend(node.children());
    }
    collect(images)
}

fn in_values(installation: &Installation<'_>) -> Images {
    let values = &installation.values;
    collect(tree::walk(values).into_iter().filter_map(|(path, value)| {
        let is_off = |length| {
            tree::get(values, &path[..length]).is_some_and(|above| above["enabled"] == false)
        };
        described(installation, &path, value).filter(|_| !(1..=path.len()).any(is_off))
    }))
}

/// The image that a value names. By custom, an image without a tag has the `appVersion` of its chart.
fn described(installation: &Installation<'_>, path: &[String], value: &Value) -> Option<String> {
    let is_image = path.last()?.to_lowercase().ends_with("image");
    if let Some(text) = value.as_str() {
        return (is_image && text.contains(':')).then(|| text.to_owned());
    }
    let name =
        tree::text(&value["repository"]).filter(|_| is_image || value.get("tag").is_some())?;
    let of_chart = || installation.owner(path).chart.app_version.clone();
    let tag = tree::text(&value["tag"]).or_else(of_chart)?;
    let registry = tree::text(&value["registry"]).map(|registry| registry + "/");
    Some(format!("{}{name}:{tag}", registry.unwrap_or_default()))
}

/// Tags of ours that override one which moves past them.
fn lagging(comparison: &Comparison<'_>) -> Vec<Finding> {
    let sides = [&comparison.old, &comparison.new].map(|one| (one, one.defaults()));
    let lagging = tree::walk(&comparison.ours.tree)
        .into_iter()
        .filter_map(|(path, set)| {
            let own_tag = if set.is_string() {
                set
            } else {
                set.get("tag")?
            };
            tree::text(own_tag).filter(|_| !has_unknown(own_tag))?;
            let ours = described(
                &comparison.new,
                &path,
                tree::get(&comparison.new.values, &path)?,
            )?;
            let [old, new] = sides
                .each_ref()
                .map(|(one, defaults)| described(one, &path, tree::get(defaults, &path)?));
            let (old, new) = (old?, new?);
            let [(our_name, ours), (_, old), (name, new)] =
                [&ours, &old, &new].map(|image| split(image));
            let is_behind = match (Version::parse(ours), Version::parse(new)) {
                (Ok(ours), Ok(new)) => ours < new,
                _ => ours == old,
            };
            let is_same_program = our_name.rsplit('/').next() == name.rsplit('/').next();
            (old != new && is_behind && is_same_program).then(|| {
                let path = if set.is_string() {
                    path
                } else {
                    tree::child(&path, "tag")
                };
                let key = tree::name(&path);
                let message = format!(
                    "your {key} keeps {our_name} at {ours}, while the chart moves from {old} to \
                     {new}"
                );
                Finding::new(Severity::Warning, Topic::Image, message)
                    .at(comparison.ours.place(&path))
            })
        });
    lagging.collect()
}
