//! Removes a machine from the text of a manifest file: its Machine, and its name in the clusters.

use std::ops::Range;

use nico_yaml::Node;
use serde_json::Value;

use super::{Lines, first_correct, last_line_of, line_of, objects, spec};

const PLANES: [&str; 2] = ["controlPlane", "dataPlane"];

/// Returns `text` without `machine`. The result is empty if no object remains.
pub(crate) fn remove_machine(text: &str, machine: &str) -> Option<String> {
    let mut text = text.to_owned();
    for cluster in objects(&text)? {
        for plane in PLANES {
            let names = cluster["spec"][plane]["machines"].as_array();
            if cluster["kind"] == "KubernetesCluster"
                && names.is_some_and(|names| names.iter().any(|it| it == machine))
            {
                let cluster = cluster["metadata"]["name"].as_str()?;
                text = remove_member(&text, cluster, plane, machine)?;
            }
        }
    }
    remove_object(&text, machine)
}

fn remove_member(text: &str, cluster: &str, plane: &str, machine: &str) -> Option<String> {
    let (spec, lines) = (spec(text, cluster)?, Lines::new(text));
    let plane_node = spec.get(plane)?;
    let items = plane_node.get("machines")?.items();
    // With an empty list, a selector and a count would take effect, so the whole plane is removed.
    if items.len() == 1 {
        let remove = |spec: &mut Value| drop(spec.as_object_mut().map(|it| it.remove(plane)));
        let Range { start, end } = span(plane_node)?;
        // Closing brackets can follow on lines of their own.
        let proposals = (end..end + 3).map(|end| lines.without(start..end));
        return first_correct(text, cluster, proposals, remove).filter(|_| plane == "dataPlane");
    }
    let item = span(items.iter().find(|it| it.text() == Some(machine))?)?;
    let mut proposals = vec![lines.without(item.clone())];
    let line = lines.get(item.start);
    let (before, after) = (lines.0.get(..item.start)?, lines.0.get(item.end..)?);
    for quote in ["", "\"", "'"] {
        let name = format!("{quote}{machine}{quote}");
        for (start, _) in line.match_indices(&name) {
            let (left, right) = (&line[..start], &line[start + name.len()..]);
            let followed = right.trim_start().strip_prefix(',');
            let followed = followed.map(|right| [left, right.trim_start_matches(' ')]);
            let last = left.trim_end().strip_suffix(',').map(|left| [left, right]);
            let edits = followed.into_iter().chain(last);
            proposals.extend(edits.map(|line| [before, &line, after].concat().concat()));
        }
    }
    first_correct(text, cluster, proposals, |spec| {
        if let Some(names) = spec[plane]["machines"].as_array_mut() {
            names.retain(|it| it != machine);
        }
    })
}

fn remove_object(text: &str, machine: &str) -> Option<String> {
    let mut intended = objects(text)?;
    let is_it = |it: &Value| it["kind"] == "Machine" && it["metadata"]["name"] == machine;
    if !intended.iter().any(is_it) {
        return Some(text.to_owned());
    }
    intended.retain(|it| !is_it(it));
    if intended.is_empty() {
        return Some(String::new());
    }
    let (documents, lines) = (nico_yaml::read(text, "", 1).ok()?, Lines::new(text));
    let is_named = |it: &&Node| {
        it.text_at("metadata.name") == Some(machine)
            && it.text_at("kind") != Some("KubernetesCluster")
    };
    let in_documents = documents.iter().filter(is_named).filter_map(span);
    let in_lists = documents.iter().flat_map(|it| it.items_at("items"));
    let ranges = (in_documents.map(|it| lines.document(it.start)))
        .chain(in_lists.filter(is_named).filter_map(span));
    (ranges.map(|it| lines.without(it))).find(|it| objects(it).as_ref() == Some(&intended))
}

/// Returns the indices of the lines on which a value and its children start.
fn span(node: &Node) -> Option<Range<usize>> {
    Some(line_of(node)?..last_line_of(node)? + 1)
}

impl Lines<'_> {
    fn without(&self, range: Range<usize>) -> String {
        let lines = self.0.iter().enumerate();
        String::from_iter(lines.filter(|it| !range.contains(&it.0)).map(|it| *it.1))
    }

    /// Returns the document that starts on line `first`, with one of its separators. The comments at the top of the
    /// file do not belong to a document.
    fn document(&self, first: usize) -> Range<usize> {
        let is_separator = |line: &usize| self.get(*line).starts_with("---");
        let next = (first + 1..self.0.len()).find(is_separator);
        let end = next.unwrap_or(self.0.len());
        match (0..=first).rfind(is_separator) {
            Some(start) => start..end,
            None => first..end + 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLUSTER: &str =
        "# Mine.\napiVersion: v1\nkind: KubernetesCluster\nmetadata: {name: b}\nspec:\n";

    /// Each case marks the expected deletions with « and ».
    fn check(case: &str) {
        for case in [case.to_owned(), case.replace('\n', "\r\n")] {
            let kept = String::from_iter(case.split(['«', '»']).step_by(2));
            let edited = remove_machine(&case.replace(['«', '»'], ""), "b");
            assert_eq!(edited, Some(kept), "{case}");
        }
    }

    fn machine(name: &str) -> String {
        format!("apiVersion: v1\nkind: Machine\nmetadata:\n  name: {name}\nspec: {{}}\n")
    }

    #[test]
    fn a_name_is_removed_and_everything_else_is_kept() {
        for spec in [
            "  dataPlane:\n    machines:\n    - a # b\n«    - b # old\n»    - bb\n  ref: b\n",
            "  controlPlane:\n    machines:\n      - a\n«      - \"b\"»",
            "  dataPlane: {machines: [ab, «b, »bc]} # b\n",
            "  dataPlane: {machines: [«'b',»a]}\n",
            "  dataPlane:\n    machines: [a«, \"b\"»]\n",
            "  dataPlane:\n    machines: [\n      a,\n«      b\n»    ]\n",
            "«  dataPlane:\n    machines:\n    - b\n    count: 3\n»  # Next.\n  ref: main\n",
            "  ref: main\n«  dataPlane:\n    machines: [\n      b\n    ]\n»",
            "  dataPlane: {machines: [a]}\n",
        ] {
            check(&format!("{CLUSTER}{spec}"));
        }
        check(
            r#"{"apiVersion": "v1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
            "spec": {"controlPlane": {"machines": ["a"«, "b"»]}}}"#,
        );
    }

    #[test]
    fn a_document_is_removed_with_its_comments_and_one_separator() {
        let [a, b, c] = ["a", "b", "c"].map(machine);
        let listed = |name| format!("- {}\n", machine(name).trim().replace('\n', "\n  "));
        for case in [
            format!("{a}«---\n# In rack 2.\n{b}»---\n{c}"),
            format!("# My machines.\n«{b}---\n»{c}"),
            format!("«---\n{b}»---\n{c}"),
            format!("{a}«---\n{}»", b.trim()),
            format!("«# Only one.\n{b}»"),
            format!("{CLUSTER}  controlPlane: {{machines: [a«, b»]}}\n«---\n{b}»"),
            format!(
                "apiVersion: v1\nkind: List\nitems:\n«{}»{}",
                listed("b"),
                listed("c")
            ),
        ] {
            check(&case);
        }
    }

    #[test]
    fn a_shared_list_and_the_last_control_plane_node_are_not_changed() {
        for spec in [
            "  dataPlane:\n    machines: &all [a, b]\n  other: *all\n",
            "  controlPlane:\n    machines: [b]\n  ref: main\n",
        ] {
            assert_eq!(
                remove_machine(&format!("{CLUSTER}{spec}"), "b"),
                None,
                "{spec}"
            );
        }
    }
}
