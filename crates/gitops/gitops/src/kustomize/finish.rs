//! Final steps of a build: name hashes, name references, `vars`, `sortOptions`, and conversion to JSON.

use crate::catalogue::BLD001;
use crate::finding::Finding;
use crate::yaml::Node;

use super::accumulate::Builder;
use super::object::Object;
use super::references::{self, Unclear};
use super::{Build, hash, labels, limits, order, yaml_1_1};

impl Builder<'_> {
    /// Completes the build of these objects. `root` is the outermost kustomization.
    pub(super) fn finish(mut self, mut objects: Vec<Object>, root: Option<&Node>) -> Build {
        let limit = limits::OBJECTS_IN_ALL;
        if !self.builds.spent.objects.add(objects.len(), limit) {
            let at = objects.first().map(|object| object.node.at);
            objects.clear();
            self.too_much_in_all(at);
        }
        add_hashes(&mut objects);
        let unclear = references::follow(&mut objects, &self.configurations.references());
        for Unclear { from, what } in unclear {
            let finding = Finding::new(&BLD001, objects[from].node.at, what);
            self.report(finding.fix("give the objects different names"));
        }
        self.expand_vars(&mut objects);
        objects.retain(|object| !is_local(object));
        self.check_unique(&mut objects, None);
        if let Some(options) = root.and_then(|root| root.get("sortOptions"))
            && let Err(message) = order::sort(&mut objects, options)
        {
            self.report(Finding::new(&BLD001, options.at, message));
        }
        for object in &mut objects {
            // kustomize rewrites all annotations as strings.
            labels::write_as_texts(&mut object.node, "annotations");
            self.check_keys(object);
        }
        Build {
            objects,
            findings: self.findings,
            files: self.files,
            undefined: Vec::new(),
        }
    }

    /// Reports keys that are not strings: kustomize converts objects to JSON.
    fn check_keys(&mut self, object: &Object) {
        if let Some(field) = yaml_1_1::key_that_is_no_text(&object.node) {
            let message = format!("kustomize does not take the key {} for text", field.key);
            let finding = Finding::new(&BLD001, field.key_at, message).about(object);
            self.report(finding.fix(
                "write it in quotes; in an annotation, a generator or `labels`, \
                 use another key",
            ));
        }
    }
}

/// True for objects with the annotation `config.kubernetes.io/local-config`, which are for tools alone and never
/// applied.
fn is_local(object: &Object) -> bool {
    let is_local = object.metadata("annotations", "config.kubernetes.io/local-config");
    is_local.is_some_and(|text| text != "false")
}

fn add_hashes(objects: &mut [Object]) {
    for object in objects.iter_mut().filter(|object| object.wants_hash) {
        let name = format!("{}-{}", object.name(), hash::suffix(object));
        let at = object.node.at;
        object.rename(name, at);
    }
}
