//! Edits the text of a manifest, so that its comments and layout stay as they are. No I/O.
//!
//! Each function proposes edits for the usual layouts, and returns the first one after which the file parses to
//! exactly the intended objects. For any other layout it returns `None`.

mod removal;

use nico_api::kubernetes_cluster::Endpoint;
use nico_yaml::Node;
use serde_json::{Value, json};

pub(crate) use removal::remove_machine;

/// Adds `machine` to `spec.<plane>.machines` of a cluster, and adds the plane if the cluster has none.
pub(crate) fn add_member(text: &str, cluster: &str, plane: &str, machine: &str) -> Option<String> {
    let (spec, lines) = (spec(text, cluster)?, Lines::new(text));
    let list = spec.get(plane).and_then(|it| it.get("machines"));
    // A name such as `no` or `12` needs quotes, and so does any name in JSON.
    let spellings = [machine.to_owned(), format!("\"{machine}\"")];
    let proposals = spellings.iter().flat_map(|name| match list {
        Some(list) => lines.with_item(list, name),
        None => lines.with_field(&spec, &format!("{plane}:\n  machines:\n  - {name}")),
    });
    first_correct(text, cluster, proposals, |spec| {
        let machines = &mut spec[plane]["machines"];
        let mut names = machines.as_array().cloned().unwrap_or_default();
        names.push(json!(machine));
        *machines = json!(names);
    })
}

/// Adds `spec.credentialsRef` to a cluster, below its `gitRepo`.
pub(crate) fn add_credentials(text: &str, cluster: &str, secret: &str) -> Option<String> {
    let (spec, lines) = (spec(text, cluster)?, Lines::new(text));
    let line = line_of(spec.get("gitRepo")?)?;
    let indent = lines.indent(line);
    let new = format!("{indent}credentialsRef:\n{indent}  name: {secret}");
    first_correct(text, cluster, [lines.insert(line + 1, &new)], |spec| {
        spec["credentialsRef"] = json!({"name": secret});
    })
}

/// Adds `spec.controlPlaneEndpoint` to a cluster.
pub(crate) fn add_endpoint(text: &str, cluster: &str, endpoint: &Endpoint) -> Option<String> {
    let (spec, lines) = (spec(text, cluster)?, Lines::new(text));
    let mut rest = format!("port: {}", endpoint.port);
    if endpoint.virtual_ip {
        rest += "\n  virtualIP: true";
    }
    let spellings = [endpoint.host.clone(), json!(endpoint.host).to_string()];
    let proposals = spellings.iter().flat_map(|host| {
        lines.with_field(
            &spec,
            &format!("controlPlaneEndpoint:\n  host: {host}\n  {rest}"),
        )
    });
    first_correct(text, cluster, proposals, |spec| {
        spec["controlPlaneEndpoint"] = json!(endpoint);
    })
}

fn spec(text: &str, cluster: &str) -> Option<Node> {
    let documents = nico_yaml::read(text, "", 1).ok()?;
    let is_cluster = |it: &&Node| {
        let name = it.get("metadata").and_then(|it| it.get("name"));
        it.get("kind").and_then(Node::text) == Some("KubernetesCluster")
            && name.and_then(Node::text) == Some(cluster)
    };
    documents.iter().find(is_cluster)?.get("spec").cloned()
}

/// Returns the first proposal whose only difference from `text` is `change` to the spec of the cluster.
fn first_correct(
    text: &str,
    cluster: &str,
    proposals: impl IntoIterator<Item = String>,
    change: impl FnOnce(&mut Value),
) -> Option<String> {
    let mut intended = objects(text)?;
    let is_cluster =
        |it: &&mut Value| it["kind"] == "KubernetesCluster" && it["metadata"]["name"] == cluster;
    change(intended.iter_mut().find(is_cluster)?.get_mut("spec")?);
    (proposals.into_iter()).find(|it| objects(it).as_ref() == Some(&intended))
}

fn objects(text: &str) -> Option<Vec<Value>> {
    let manifests = nico_yaml::read_manifests(text.as_bytes(), "").ok()?;
    Some(Vec::from_iter(manifests.into_iter().map(|it| it.object)))
}

/// Returns the index of the line on which a value starts.
fn line_of(node: &Node) -> Option<usize> {
    node.origin.as_ref()?.line.checked_sub(1)
}

fn last_line_of(node: &Node) -> Option<usize> {
    let children = node.children().into_iter().filter_map(last_line_of);
    children.chain(line_of(node)).max()
}

/// The lines of a file, with their line breaks.
struct Lines<'a>(Vec<&'a str>);

impl<'a> Lines<'a> {
    fn new(text: &'a str) -> Self {
        Self(text.split_inclusive('\n').collect())
    }

    fn get(&self, line: usize) -> &'a str {
        self.0.get(line).copied().unwrap_or_default()
    }

    fn indent(&self, line: usize) -> &'a str {
        let text = self.get(line);
        &text[..text.len() - text.trim_start_matches(' ').len()]
    }

    /// Returns the text with `new` as its line number `line`, counted from 0.
    fn insert(&self, line: usize, new: &str) -> String {
        let (before, after) = self.0.split_at(line.min(self.0.len()));
        append(&before.concat(), new) + &after.concat()
    }

    /// Proposes `name` as the last item of a block or flow list.
    fn with_item(&self, list: &Node, name: &str) -> Vec<String> {
        let Some(line) = last_line_of(list) else {
            return Vec::new();
        };
        let (text, indent) = (self.get(line), self.indent(line));
        let mut proposals = vec![self.insert(line + 1, &format!("{indent}- {name}"))];
        let (before, after) = (self.0[..line].concat(), self.0[line + 1..].concat());
        let mut insert_at = |column: usize, new: &str| {
            let (left, right) = text.split_at(column);
            proposals.push([&before, left, new, right, &after].concat());
        };
        match list.items().last().and_then(Node::text) {
            Some(last) => {
                for (start, _) in text.match_indices(last) {
                    let end = start + last.len();
                    match text[end..].starts_with(['"', '\'']) {
                        true => insert_at(end + 1, &format!(", {}", json!(name.trim_matches('"')))),
                        false => insert_at(end, &format!(", {name}")),
                    }
                }
            }
            None => (text.match_indices('[')).for_each(|(start, _)| insert_at(start + 1, name)),
        }
        proposals
    }

    /// Proposes the lines of a new `field` of the spec, below the control plane.
    fn with_field(&self, spec: &Node, field: &str) -> Vec<String> {
        let Some(last) = spec.get("controlPlane").and_then(last_line_of) else {
            return Vec::new();
        };
        let is_key = |line: &usize| self.get(*line).trim_start().starts_with("controlPlane:");
        let Some(key) = (0..=last).rfind(is_key) else {
            return Vec::new();
        };
        let indent = self.indent(key);
        let new = String::from_iter(field.lines().map(|line| format!("{indent}{line}\n")));
        vec![self.insert(last + 1, &new), self.insert(key, &new)]
    }
}

/// Appends the lines of `new` to a text, with the line breaks that the text uses.
pub(crate) fn append(text: &str, new: &str) -> String {
    let line_break = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut text = text.to_owned();
    if !text.is_empty() && !text.ends_with('\n') {
        text += line_break;
    }
    new.lines()
        .fold(text, |text, line| text + line + line_break)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str =
        "# Mine.\napiVersion: v1\nkind: KubernetesCluster\nmetadata: {name: home}\nspec:\n";

    /// Each case marks the expected insertion with « and ».
    fn check(case: &str, edit: impl Fn(&str) -> Option<String>) {
        for case in [case.to_owned(), case.replace('\n', "\r\n")] {
            let (before, rest) = case.split_once('«').unwrap();
            let original = before.to_owned() + rest.split_once('»').unwrap().1;
            assert_eq!(edit(&original), Some(case.replace(['«', '»'], "")));
        }
    }

    #[test]
    fn a_member_is_inserted_and_everything_else_is_kept() {
        for (name, spec) in [
            (
                "c",
                "  dataPlane:\n    machines:\n    - a\n    - b # old\n«    - c\n»  # End.\n  ref: main\n",
            ),
            (
                "c",
                "    dataPlane:\n        machines:\n            - a«\n            - c\n»",
            ),
            (
                "no",
                "  dataPlane:\n    machines:\n    - a\n«    - \"no\"\n»",
            ),
            ("c", "  dataPlane: {machines: [b, a«, c»]} # a\n"),
            (
                "c",
                "  dataPlane:\n    machines: [\n      'a'«, \"c\"»,\n    ]\n",
            ),
            ("c", "  dataPlane:\n    machines: [«c»]\n"),
            (
                "c",
                "  controlPlane:\n    machines:\n    - a\n«  dataPlane:\n    machines:\n    - c\n»  ref: main\n",
            ),
            (
                "c",
                "«  dataPlane:\n    machines:\n    - c\n»  controlPlane:\n    machines: [\n      a\n    ]\n",
            ),
        ] {
            let other = HEAD.replace("home", "lab") + "  dataPlane: {machines: [a]}\n---\n";
            check(&format!("{other}{HEAD}{spec}"), |text| {
                add_member(text, "home", "dataPlane", name)
            });
        }
        let json = r#"{"apiVersion": "v1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
            "spec": {"controlPlane": {"machines": ["a"«, "c"»]}}}"#;
        check(json, |text| add_member(text, "home", "controlPlane", "c"));
    }

    #[test]
    fn a_list_that_another_field_shares_is_not_changed() {
        let text = format!("{HEAD}  dataPlane:\n    machines: &all [a]\n  other: *all\n");
        assert_eq!(add_member(&text, "home", "dataPlane", "c"), None);
    }

    #[test]
    fn credentials_are_inserted_below_the_url() {
        let spec = "  gitRepo: a@b:c # Here.\n«  credentialsRef:\n    name: git\n»  ref: main\n";
        check(&format!("{HEAD}{spec}"), |text| {
            add_credentials(text, "home", "git")
        });
    }
}
