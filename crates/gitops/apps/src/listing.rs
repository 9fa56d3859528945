//! A new entry in a list of a kustomization. Text is inserted, and no other byte changes.

use nico_gitops::load;
use nico_gitops::source::FileId;
use nico_gitops::yaml::{Field, Node};
use nico_yaml::{decode, encode_like};
use serde_json::Value;

use crate::document::{Style, scalar};
use crate::paths;

const UNUSUAL: &str =
    "the list's format cannot be extended automatically; put each entry on its own line";

/// The file with `path` in its field `list`, or the reason why that cannot be done.
pub(crate) fn add(
    file: &[u8],
    list: &str,
    path: &str,
    style: Style,
) -> Result<Vec<u8>, &'static str> {
    let mut text = decode(file)
        .map_err(|_| "the file is not valid UTF-8; run `nico gitops check` to see where")?;
    if text.contains('\r') && !text.contains('\n') {
        return Err("its lines end with CR alone; save it with LF or CRLF");
    }
    let parsed = load::parse(FileId::default(), &text);
    if !parsed.findings.is_empty() {
        return Err("the file has errors; run `nico gitops check` to see them");
    }
    let root = parsed.documents.first();
    let items = root.map_or(&[][..], |root| root.items_of(list));
    let known: Vec<_> = items.iter().filter_map(Node::text).collect();
    if known.iter().any(|known| paths::join("", known) == path) {
        return Ok(file.to_vec());
    }
    let local = known
        .iter()
        .rfind(|it| !it.starts_with("..") && !it.contains(':'));
    let has_dot_slash = local.map_or(style.has_dot_slash, |it| it.starts_with("./"));
    let entry = entry(path, has_dot_slash);
    let index = place(&known, path).min(items.len());

    let (at, inserted) = insertion(&text, root, list, index, &entry, style).ok_or(UNUSUAL)?;
    let line_end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    text.insert_str(at, &inserted.replace('\n', line_end));

    let mut expected = root.map_or(Value::Null, Node::to_json);
    let mut entries: Vec<_> = items.iter().map(Node::to_json).collect();
    entries.insert(index, entry.into());
    crate::fields::set(&mut expected, &[list], entries.into());
    let result = load::parse(FileId::default(), &text);
    let is_right = result.documents.first().map(Node::to_json) == Some(expected);
    (is_right && result.findings.is_empty())
        .then(|| encode_like(&text, file))
        .ok_or(UNUSUAL)
}

/// A relative path as an entry.
pub(crate) fn entry(path: &str, has_dot_slash: bool) -> String {
    if has_dot_slash && !path.starts_with("../") {
        format!("./{path}")
    } else {
        path.to_owned()
    }
}

/// The index of a new entry: by the alphabet where the others are, else the end. The Namespace may come first.
fn place(known: &[&str], path: &str) -> usize {
    let known: Vec<_> = known.iter().map(|it| paths::join("", it)).collect();
    let first = usize::from(known.first().is_some_and(|it| it.starts_with("namespace.")));
    let rest = &known[first..];
    if rest.len() > 1 && rest.is_sorted() {
        first + rest.partition_point(|known| known.as_str() < path)
    } else {
        known.len()
    }
}

/// The offset and the text to insert there.
fn insertion(
    text: &str,
    root: Option<&Node>,
    list: &str,
    index: usize,
    entry: &str,
    style: Style,
) -> Option<(usize, String)> {
    let start = root.map_or(0, |root| root.at.start as usize);
    let step = " ".repeat(style.indentation * usize::from(style.indents_lists));
    let Some(Field { key_at, node, .. }) = root.and_then(|root| root.field(list)) else {
        if text.get(start..)?.starts_with('{') {
            return Some((start + 1, format!("\"{list}\": [\"{entry}\"], ")));
        }
        let margin = text.get(line_start(text, start)..start)?;
        let block = format!("{margin}{list}:\n{margin}{step}- {}", scalar(entry));
        let end = text.trim_end().len();
        let block = if end == 0 {
            block + "\n"
        } else {
            format!("\n{block}")
        };
        return Some((
            if end == 0 {
                text.len()
            } else {
                line_end(text, end)
            },
            block,
        ));
    };
    let key = key_at.start as usize;
    let items = node.items();
    let is_flow = text.get(node.at.start as usize..)?.starts_with('[');
    let Some(neighbour) = items.get(index.saturating_sub(1)) else {
        if is_flow {
            return Some((node.at.start as usize + 1, scalar(entry)));
        }
        let margin = text.get(line_start(text, key)..key)?;
        let line = format!("\n{margin}{step}- {}", scalar(entry));
        return Some((line_end(text, key), line));
    };
    let (from, to) = (neighbour.at.start as usize, neighbour.at.end as usize);
    let entry = match text.get(from..)?.chars().next()? {
        quote @ ('"' | '\'') => format!("{quote}{entry}{quote}"),
        _ => scalar(entry),
    };
    let before = text.get(line_start(text, from)..from)?;
    if !is_flow {
        // Comments above an entry belong to it.
        let after = if index == 0 { key } else { to };
        return Some((line_end(text, after), format!("\n{before}{entry}")));
    }
    let gap = if before.trim().is_empty() {
        format!("\n{before}")
    } else {
        " ".to_owned()
    };
    Some(if index == 0 {
        (from, format!("{entry},{gap}"))
    } else if gap != " " && text.get(to..)?.starts_with(',') {
        (line_end(text, to), format!("{gap}{entry},"))
    } else {
        (to, format!(",{gap}{entry}"))
    })
}

fn line_start(text: &str, offset: usize) -> usize {
    text[..offset].rfind('\n').map_or(0, |end| end + 1)
}

fn line_end(text: &str, offset: usize) -> usize {
    let end = text[offset..].find(['\r', '\n']);
    end.map_or(text.len(), |end| offset + end)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each case is a file with the inserted text between `<` and `>`.
    #[test]
    fn an_entry_is_inserted_and_nothing_else_changes() {
        for case in [
            "resources:\n  - ./z # last\n  - ./a # é<\n  - ./m>\n# end\n",
            "resources:\n- a<\n- m>\n# about z\n- z\nnamespace: n\n",
            "resources: # all<\n    - 'm'>\n    # about x\n    - 'x'\n    - 'y'\n",
            "resources:\n  - ./namespace.yaml\n  - ./a<\n  - ./m>\n  - ./z\n",
            "resources:\r\n  - ./a<\r\n  - ./m>",
            "resources: [a<, m>] # all\n",
            "resources: [<m, >x, z]\n",
            "resources: [\n  a, # first<\n  m,>\n]\n",
            "resources: [<./m>]\n",
            "resources:<\n  - ./m>\n  # - ./old\nnamespace: n\n",
            "kind: Kustomization # ours<\nresources:\n  - ./m>\n",
            "<resources:\n  - ./m\n>",
            r#"{"resources": ["a"<, "m">]}"#,
            r#"{<"resources": ["./m"], >"kind": "Kustomization"}"#,
        ] {
            let parts: Vec<_> = case.split(['<', '>']).collect();
            for mark in [&b""[..], b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"] {
                let before = encode_like(&[parts[0], parts[2]].concat(), mark);
                let expected = encode_like(&parts.concat(), mark);
                let after = add(&before, "resources", "m", Style::default()).expect(case);
                assert_eq!(decode(&after), decode(&expected));
                assert_eq!(after, expected);
                assert_eq!(add(&after, "resources", "m", Style::default()), Ok(after));
            }
        }
    }

    #[test]
    fn a_list_that_cannot_be_extended_safely_is_refused() {
        for (file, expected) in [
            (
                &b"bases: &all [a]\nresources: *all\n"[..],
                "cannot be extended",
            ),
            (b"resources: a\n", "cannot be extended"),
            (b"resources: [a\n", "has errors"),
            (b"# caf\xe9\n", "not valid UTF-8"),
            (b"resources:\r- a\r", "CR alone"),
        ] {
            let why = add(file, "resources", "m", Style::default()).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
    }
}
