//! Limits of builds in time and memory. A kustomization of a few lines can ask for more than any machine has; it
//! gets a finding.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::load::Extent;
use crate::yaml::Node;

/// Limit of kustomizations in one build: bases of bases of bases, each used twice, grow exponentially.
pub(super) const KUSTOMIZATIONS: usize = 10_000;

/// Limit of kustomizations in all builds of a repository together.
pub(super) const KUSTOMIZATIONS_IN_ALL: usize = 1_000_000;

/// Limit of objects in one build.
pub(super) const OBJECTS: usize = 100_000;

/// Limit of objects in all builds of a repository together.
pub(super) const OBJECTS_IN_ALL: usize = 400_000;

/// Limit of bytes that the generators of a repository read together.
pub(super) const GENERATED_BYTES: usize = 256 * 1024 * 1024;

/// Size limit of one object after patches and replacements, as [`Extent`] counts it.
const OBJECT_BYTES: usize = 32 * 1024 * 1024;

/// Nesting limit of one object after patches and replacements. Files have at most 400 levels.
const OBJECT_DEPTH: usize = 500;

/// Limit of items in a list that is merged by key: each is compared with each.
pub(super) const MERGED_ITEMS: usize = 2_000;

/// Limit of segments in a path into an object.
const PATH_PARTS: usize = 100;

/// Totals of all builds of a repository.
#[derive(Debug, Default)]
pub(super) struct Spent {
    pub(super) kustomizations: Count,
    pub(super) objects: Count,
    pub(super) generated_bytes: Count,
}

impl Spent {
    /// True if the builds have more objects than their limit.
    pub(super) fn has_too_many_objects(&self) -> bool {
        !self.objects.add(0, OBJECTS_IN_ALL)
    }

    /// True if any total exceeds its limit.
    pub(super) fn is_exceeded(&self) -> bool {
        self.has_too_many_objects()
            || !self.kustomizations.add(0, KUSTOMIZATIONS_IN_ALL)
            || !self.generated_bytes.add(0, GENERATED_BYTES)
    }
}

/// A counter.
#[derive(Debug, Default)]
pub(super) struct Count(AtomicUsize);

impl Count {
    /// Adds to the counter. False if it exceeds the limit.
    pub(super) fn add(&self, more: usize, limit: usize) -> bool {
        self.0
            .fetch_add(more, Ordering::Relaxed)
            .saturating_add(more)
            <= limit
    }
}

/// Rejects an object that has become too large.
pub(super) fn check_object(node: &Node) -> Result<(), String> {
    let extent = Extent::within(node, OBJECT_BYTES);
    match extent.filter(|extent| extent.depth <= OBJECT_DEPTH) {
        Some(_) => Ok(()),
        None => Err("this makes the object larger than any API server takes".to_owned()),
    }
}

/// Rejects a path that would nest an object too deep.
pub(super) fn check_path(parts: &[String]) -> Result<(), String> {
    if parts.len() <= PATH_PARTS {
        return Ok(());
    }
    let count = parts.len();
    Err(format!(
        "the path has {count} parts; no object is so deeply nested"
    ))
}
