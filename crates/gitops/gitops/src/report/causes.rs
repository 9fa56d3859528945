//! Grouping of findings: one for each cause, with its places.

use std::collections::{HashMap, HashSet};

use crate::certainty::Certainty;
use crate::finding::{Finding, Severity};
use crate::rules::unapplied;

use super::patch::{self, Parents};

/// Findings of one rule and severity that have the same cause.
#[derive(Debug)]
pub struct Cause<'a> {
    /// The findings, at least one.
    pub places: Vec<&'a Finding>,
    /// The mistake: one sentence for all places.
    pub message: String,
    /// The fix.
    pub fix: String,
    /// A patch for a Flux Kustomization that corrects all places.
    pub patch: Option<String>,
}

/// The part that findings with one cause have in common.
#[derive(Clone, Copy)]
enum By {
    /// Their rule. The text follows their number.
    Rule(&'static str),
    Message,
    Fix,
    Object,
    File,
    /// Their location, as that of a patch for many objects.
    Place,
    /// The fact that they all depend on.
    Doubt,
}

/// The groupings for a finding; the first with a second member counts.
fn groupings(finding: &Finding) -> &'static [By] {
    use By::{Doubt, File, Fix, Message, Object, Place, Rule};
    if finding.consequence == unapplied::CONSEQUENCE {
        return &[Rule("mistakes are in files that nothing applies")];
    }
    if finding.certainty != Certainty::Proven && finding.severity == Severity::Info {
        return &[Doubt];
    }
    match finding.rule.id {
        "FLX008" => &[Rule(
            "Kustomizations have `healthCheckExprs` that are never evaluated",
        )],
        "FLX015" => &[Rule(
            "Kustomizations are not included by the kustomizations above them",
        )],
        "FLX016" if finding.severity == Severity::Info && !finding.is_warning_if_new => {
            &[Rule("objects have two owners that agree on them")]
        }
        "FLX016" => &[Object, Place, Message],
        "FLX021" if finding.object.is_some() => &[Rule(
            "files are not listed in the kustomization beside them",
        )],
        "FLX024" if unapplied::is_missing_field(finding) => &[Rule("required fields are missing")],
        "FLX024" if finding.severity < Severity::Error => &[Message],
        "FLX023" | "BOO002" => &[File],
        "SEC004" => &[Rule(
            "Kustomizations have encrypted objects and no `decryption`",
        )],
        "SUB004" => &[Place, Message],
        "FLX003" => &[Message, Object],
        "FLX005" => &[Rule("dependencies have neither `wait` nor `healthChecks`")],
        "FLX006" | "FLX028" | "SRC001" | "SRC002" => &[Fix],
        "FLX007" => &[Rule(
            "Kustomizations have `healthChecks` beside `wait: true`",
        )],
        "FLX009" if finding.message.ends_with("30 seconds") => &[Message],
        "FLX009" => &[Rule(
            "Kustomizations have no timeout that fits their interval",
        )],
        "FLX010" => &[Rule("Kustomizations do not say whether they wait")],
        "FLX011" => &[Rule("Kustomizations do not prune")],
        "FLX012" => &[Rule("intervals are not those of their tiers")],
        "FLX013" => &[Rule(
            "Kustomizations have a long interval and no `retryInterval`",
        )],
        "FLX017" => &[Rule("objects get another namespace than their files say")],
        "FLX019" => &[Rule("Namespaces may be pruned")],
        "FLX022" => &[Rule("URLs are fetched at every build")],
        "FLX027" => &[Rule(
            "Kustomizations make others wait for their ExternalSecrets",
        )],
        "HR001" => &[Rule("installs or upgrades are retried for ever")],
        "HR002" => &[Rule("HelmReleases are not tried again after a failure")],
        "HR004" => &[Rule("charts are not pinned to one version")],
        "HR005" => &[Rule("HelmReleases set no requests and no limits")],
        "NET004" => &[Rule("hostnames get no DNS record")],
        "SUB003" => &[Object, Message],
        "WKL003" => &[Rule("images have tags that move")],
        "WKL007" => &[Rule("containers have ports and no `readinessProbe`")],
        "FLX001" | "FLX025" | "HR007" | "NET001" | "NET002" | "NET003" | "SEC003" | "SEC005"
        | "SRC003" | "SUB001" | "SUB002" | "TAL004" | "WKL004" | "WKL005" | "WKL006" => &[Message],
        _ => &[],
    }
}

fn key(finding: &Finding, by: By) -> String {
    let part = match by {
        By::Rule(text) => text.to_owned(),
        By::Message => finding.message.clone(),
        By::Fix => finding.fix.clone(),
        By::Object => format!("{:?}", finding.object),
        By::File => format!("{:?}", finding.location.file),
        By::Place => format!("{:?}", finding.location),
        By::Doubt => format!("{:?}", finding.certainty),
    };
    format!("{} {} {part}", finding.rule.id, finding.severity)
}

/// Groups findings, in the order of their first places.
pub(super) fn of<'a>(findings: &'a [Finding], parents: &Parents) -> Vec<Cause<'a>> {
    let mut members: HashMap<String, usize> = HashMap::new();
    for finding in findings {
        for by in groupings(finding) {
            *members.entry(key(finding, *by)).or_default() += 1;
        }
    }
    // A source that is missing for want of its namespace is reported by two rules.
    let missing = findings
        .iter()
        .filter(|finding| finding.rule.id == "FLX001");
    let missing: HashSet<_> = missing.map(|finding| &finding.object).collect();
    // So is a plain Secret in a file that is named as if it were encrypted.
    let plain = findings
        .iter()
        .filter(|finding| finding.rule.id == "SEC001");
    let plain: HashSet<_> = plain.map(|it| (it.location.file, it.severity)).collect();
    let is_repeated = |finding: &Finding| match finding.rule.id {
        "FLX002" => missing.contains(&finding.object),
        "SEC002" => plain.contains(&(finding.location.file, finding.severity)),
        _ => false,
    };
    let mut groups: Vec<(Option<By>, Vec<&Finding>)> = Vec::new();
    let mut known = HashMap::new();
    for finding in findings.iter().filter(|finding| !is_repeated(finding)) {
        let by = groupings(finding)
            .iter()
            .copied()
            .find(|by| members[&key(finding, *by)] > 1);
        let next = groups.len();
        let index = by.map_or(next, |by| *known.entry(key(finding, by)).or_insert(next));
        match groups.get_mut(index) {
            Some((_, places)) => places.push(finding),
            None => groups.push((by, vec![finding])),
        }
    }
    groups
        .into_iter()
        .map(|(by, places)| Cause::new(by, places, parents))
        .collect()
}

impl<'a> Cause<'a> {
    fn new(by: Option<By>, places: Vec<&'a Finding>, parents: &Parents) -> Self {
        let (first, number) = (places[0], places.len());
        let message = match by.filter(|_| number > 1) {
            None => first.message.clone(),
            Some(By::Rule(text)) => format!("{number} {text}"),
            Some(_) if places.iter().all(|place| place.message == first.message) => {
                format!("{}, in {number} places", first.message)
            }
            Some(_) => {
                format!("{}, and {} more like it", first.message, number - 1)
            }
        };
        let (fix, patch) = match patch::for_all(&places, parents) {
            Some((fix, patch)) => (fix, Some(patch)),
            None if places.iter().all(|place| place.fix == first.fix) => (first.fix.clone(), None),
            None => ("see each place".to_owned(), None),
        };
        Self {
            places,
            message,
            fix,
            patch,
        }
    }

    /// The first finding, which has the rule and the severity of all.
    pub fn first(&self) -> &'a Finding {
        self.places[0]
    }

    /// The consequence at all places, or else that of the rule.
    pub fn consequence(&self) -> &'a str {
        let first = self.first();
        if self
            .places
            .iter()
            .all(|place| place.consequence == first.consequence)
        {
            &first.consequence
        } else {
            first.rule.consequence
        }
    }
}
