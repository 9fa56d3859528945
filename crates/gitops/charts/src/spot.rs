//! The bytes that hold a version: in its field, in a patch, at its anchor, or in the definition of its variable.

use nico_gitops::kustomize::Variables;
use nico_gitops::source::{Location, Sources};

/// A text of an object, and the place where it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Written {
    /// The text after the build.
    pub(crate) text: String,
    /// Its place, or the reason why it cannot be edited.
    pub(crate) spot: Result<Spot, String>,
}

/// The place of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Spot {
    /// The text, or all of it but its `v`.
    pub(crate) at: Location,
    /// The anchor or variable that leads there.
    pub(crate) by: Option<String>,
}

impl Written {
    /// Looks for `text`, which is all or part of the node at a location.
    pub(crate) fn find(
        sources: &Sources,
        variables: Option<&Variables>,
        at: Location,
        text: &str,
    ) -> Self {
        Self {
            text: text.to_owned(),
            spot: spot(sources, variables, at, text),
        }
    }
}

/// The text at a location.
pub(crate) fn source(sources: &Sources, at: Location) -> &str {
    let text = &sources.get(at.file).text;
    text.get(at.start as usize..at.end as usize)
        .unwrap_or_default()
}

fn spot(
    sources: &Sources,
    variables: Option<&Variables>,
    mut at: Location,
    text: &str,
) -> Result<Spot, String> {
    let mut by = None;
    if let Some(name) = source(sources, at).strip_prefix('*') {
        by = Some(format!("the anchor &{name}"));
        at = anchored(sources, at, name).unwrap_or(at);
    }
    let names = source(sources, at).split("${").skip(1).map(|rest| {
        let mut names = rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        names.next().unwrap_or_default()
    });
    // A definition comes before the default in `${NAME:=default}`.
    for name in names {
        if let Some(place) = variables.and_then(|variables| variables.place(name)) {
            let found = only(sources, to_end_of_line(sources, place), text, &[name]);
            let variable = format!("the variable {name}");
            match found {
                Some(at) => {
                    return Ok(Spot {
                        at,
                        by: Some(variable),
                    });
                }
                None => by = Some(variable),
            }
        }
    }
    let found = only(sources, at, text, &["version", "tag", "digest", "value"]);
    match (found, by) {
        (Some(at), by) => Ok(Spot { at, by }),
        (None, Some(by)) => Err(format!(
            "it comes from {by}, where it is not written as a single literal"
        )),
        (None, None) => Err("it is not written exactly once as a single literal".to_owned()),
    }
}

/// The rest of the line behind the last anchor of a name before its alias.
fn anchored(sources: &Sources, alias: Location, name: &str) -> Option<Location> {
    let before = sources.get(alias.file).text.get(..alias.start as usize)?;
    let anchor = format!("&{name} ");
    let mut starts = before.rmatch_indices(&anchor).map(|(start, _)| start);
    let start = starts.find(|start| !is_comment(line_before(before, *start)))? + anchor.len();
    Some(to_end_of_line(
        sources,
        Location::new(alias.file, start, start),
    ))
}

fn to_end_of_line(sources: &Sources, at: Location) -> Location {
    let (text, end) = (&sources.get(at.file).text, at.end as usize);
    let rest = text.get(end..).unwrap_or_default();
    Location::new(
        at.file,
        at.start as usize,
        end + rest.find('\n').unwrap_or(rest.len()),
    )
}

fn line_before(text: &str, offset: usize) -> &str {
    text[..offset].rsplit('\n').next().unwrap_or_default()
}

fn is_comment(line: &str) -> bool {
    line.starts_with('#') || line.contains(" #")
}

/// The one place of a text within a location, outside of comments. Of several, that behind the first of `fields`.
fn only(sources: &Sources, within: Location, text: &str, fields: &[&str]) -> Option<Location> {
    let file = &sources.get(within.file).text;
    let bare = text.strip_prefix('v').unwrap_or(text);
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || ".+_".contains(letter);
    let starts = source(sources, within)
        .match_indices(bare)
        .map(|(start, _)| start + within.start as usize);
    let found = starts.filter_map(|start| {
        let end = start + bare.len();
        let start = start - usize::from(bare != text && file[..start].ends_with('v'));
        let is_whole = !file[..start].ends_with(is_part)
            && !file[end..].starts_with(|letter| is_part(letter) || letter == '-');
        (is_whole && !is_comment(line_before(file, start)))
            .then(|| Location::new(within.file, start, end))
    });
    let mut found: Vec<_> = found.collect();
    if found.len() > 1 {
        let is_behind =
            |at: &Location, field: &str| line_before(file, at.start as usize).contains(field);
        let field = fields
            .iter()
            .find(|field| found.iter().any(|at| is_behind(at, field)))?;
        found.retain(|at| is_behind(at, field));
    }
    found.first().copied().filter(|_| found.len() == 1)
}
