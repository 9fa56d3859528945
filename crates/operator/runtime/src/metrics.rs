//! The description of a metric, from which `docs/reference/metrics.md` is generated.
//!
//! Each crate that registers metrics has a table of these descriptions, and a test that compares the
//! table with the metrics that the crate exports.

use std::collections::{BTreeMap, BTreeSet};

/// The documentation of a metric.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// Full name. The name of a counter ends with `_total`.
    pub name: &'static str,
    /// `counter`, `gauge` or `histogram`.
    pub kind: &'static str,
    /// Label names, without the `le` of histograms.
    pub labels: &'static [&'static str],
    /// Description of what the metric measures.
    pub meaning: &'static str,
}

impl Metric {
    /// Describes a counter.
    pub const fn counter(
        name: &'static str,
        labels: &'static [&'static str],
        meaning: &'static str,
    ) -> Self {
        Self::new(name, "counter", labels, meaning)
    }

    /// Describes a gauge.
    pub const fn gauge(
        name: &'static str,
        labels: &'static [&'static str],
        meaning: &'static str,
    ) -> Self {
        Self::new(name, "gauge", labels, meaning)
    }

    /// Describes a histogram.
    pub const fn histogram(
        name: &'static str,
        labels: &'static [&'static str],
        meaning: &'static str,
    ) -> Self {
        Self::new(name, "histogram", labels, meaning)
    }

    const fn new(
        name: &'static str,
        kind: &'static str,
        labels: &'static [&'static str],
        meaning: &'static str,
    ) -> Self {
        Self {
            name,
            kind,
            labels,
            meaning,
        }
    }
}

/// A metric parsed from the output of `/metrics`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exported {
    /// `counter`, `gauge` or `histogram`.
    pub kind: String,
    /// The `HELP` text.
    pub help: String,
    /// Label names, without the `le` of histograms. `None` if the metric has no sample yet.
    pub labels: Option<BTreeSet<String>>,
}

/// Parses the Prometheus or OpenMetrics text format. Returns the metrics by name.
pub fn exported(text: &str) -> BTreeMap<String, Exported> {
    let mut metrics = BTreeMap::<String, Exported>::new();
    let (mut name, mut help) = (String::new(), "");
    for line in text.lines() {
        if let Some(described) = line.strip_prefix("# HELP ") {
            help = described.split_once(' ').map_or("", |(_, help)| help);
        } else if let Some(declared) = line.strip_prefix("# TYPE ") {
            let (base, kind) = declared.split_once(' ').unwrap_or((declared, ""));
            let suffix = if kind == "counter" { "_total" } else { "" };
            name = format!("{base}{suffix}");
            let metric = Exported {
                kind: kind.to_owned(),
                help: help.to_owned(),
                labels: None,
            };
            metrics.insert(name.clone(), metric);
        } else if !line.starts_with('#')
            && let Some(metric) = metrics.get_mut(&name)
        {
            let labels = line.split_once('{').map_or("", |(_, rest)| rest);
            let pairs = labels.split('}').next().unwrap_or_default().split(',');
            let names = pairs.filter_map(|pair| pair.split_once('=').map(|(name, _)| name));
            let known = metric.labels.get_or_insert_default();
            known.extend(names.filter(|name| *name != "le").map(str::to_owned));
        }
    }
    metrics
}

/// Describes each difference between the documented metrics and the output of `/metrics`.
pub fn differences(table: &[Metric], text: &str) -> Vec<String> {
    let mut exported = exported(text);
    let mut differences = Vec::new();
    for metric in table {
        let Metric { name, kind, .. } = metric;
        let Some(found) = exported.remove(*name) else {
            differences.push(format!("{name} is described, but not exported"));
            continue;
        };
        if found.kind != *kind {
            differences.push(format!("{name} is a {}, not a {kind}", found.kind));
        }
        let labels: BTreeSet<String> = metric.labels.iter().map(|one| (*one).to_owned()).collect();
        if let Some(found) = found.labels.filter(|found| *found != labels) {
            differences.push(format!("{name} has the labels {found:?}, not {labels:?}"));
        }
    }
    let missing = exported.keys();
    differences.extend(missing.map(|name| format!("{name} is exported, but not described")));
    differences
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# HELP a A.\n# TYPE a counter\na_total{of=\"x\"} 1\n\
        # TYPE b histogram\nb_sum{kind=\"x\"} 1\nb_bucket{le=\"1.0\",kind=\"x\"} 1\n\
        # TYPE c gauge\nc 1\n# TYPE d gauge\n# EOF\n";

    #[test]
    fn a_table_that_describes_what_is_exported_has_no_differences() {
        let table = [
            Metric::counter("a_total", &["of"], ""),
            Metric::histogram("b", &["kind"], ""),
            Metric::gauge("c", &[], ""),
            Metric::gauge("d", &["unknown before there is a sample"], ""),
        ];
        assert_eq!(differences(&table, TEXT), [""; 0]);
    }

    #[test]
    fn each_difference_is_reported() {
        let table = [
            Metric::counter("a_total", &[], ""),
            Metric::gauge("b", &["kind"], ""),
            Metric::gauge("e", &[], ""),
            Metric::gauge("d", &[], ""),
        ];
        let expected = [
            "a_total has the labels {\"of\"}, not {}",
            "b is a histogram, not a gauge",
            "e is described, but not exported",
            "c is exported, but not described",
        ];
        assert_eq!(differences(&table, TEXT), expected);
    }
}
