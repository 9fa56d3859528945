//! A chart, prepared for a comparison: its subcharts under the keys of their values, and what its templates read.

use nico_chart_registry::{Chart, merge};
use nico_versions::Constraint;
use serde_json::Value;

use crate::comments::Comments;
use crate::templates::Reads;
use crate::tree;

/// One version of a chart.
pub(crate) struct Package {
    pub(crate) chart: Chart,
    /// A chart with several aliases is here once for each.
    pub(crate) subcharts: Vec<Subchart>,
    pub(crate) comments: Comments,
    /// With those of its libraries, which read the values of the chart that uses them.
    pub(crate) reads: Reads,
}

/// A chart within a chart.
pub(crate) struct Subchart {
    /// Its alias, or its name.
    pub(crate) key: String,
    /// Its entry in `dependencies`; null if it has none.
    pub(crate) declaration: Value,
    pub(crate) package: Package,
}

impl Package {
    pub(crate) fn new(chart: &Chart) -> Self {
        let dependencies = &chart.dependencies;
        let mut subcharts = Vec::new();
        for subchart in &chart.subcharts {
            let is_for_it = |entry: &&Value| {
                let range =
                    tree::text(&entry["version"]).and_then(|range| Constraint::parse(&range).ok());
                entry["name"] == subchart.name
                    && range.is_some_and(|range| range.matches(&subchart.version))
            };
            let mut declarations: Vec<Value> =
                dependencies.iter().filter(is_for_it).cloned().collect();
            if declarations.is_empty() {
                // An entry with another version gives no alias, but its condition goes by the name.
                let by_name = dependencies
                    .iter()
                    .find(|entry| entry["name"] == subchart.name && entry["alias"].is_null());
                declarations.push(by_name.cloned().unwrap_or_default());
            }
            subcharts.extend(declarations.into_iter().map(|declaration| Subchart {
                key: tree::text(&declaration["alias"]).unwrap_or_else(|| subchart.name.clone()),
                declaration,
                package: Self::new(subchart),
            }));
        }
        let mut reads = Reads::default();
        add_templates(chart, &mut reads);
        Self {
            chart: chart.clone(),
            subcharts,
            comments: Comments::of(&chart.text("values.yaml").unwrap_or_default()),
            reads,
        }
    }

    /// The chart with the `valuesFiles` of a HelmChart, merged, in place of its defaults. The error is a file that is
    /// missing or invalid.
    pub(crate) fn with_values_files(
        chart: &Chart,
        paths: &[&str],
        may_be_missing: bool,
    ) -> Result<Self, String> {
        let mut package = Self::new(chart);
        let mut values = tree::empty();
        for path in paths {
            let file = chart.files.get(path.trim_start_matches("./"));
            match file.map(|bytes| nico_chart_registry::values(bytes)) {
                None if may_be_missing => {}
                None => return Err(format!("{} has no file {path}", chart.version)),
                Some(Err(why)) => return Err(format!("in {path} of {}, {why}", chart.version)),
                Some(Ok(more)) => merge(&mut values, &more),
            }
        }
        package
            .chart
            .files
            .insert("values.yaml".to_owned(), values.to_string().into());
        package.chart.values = values;
        Ok(package)
    }
}

/// The path and text of each file of a chart that is not one of a subchart.
pub(crate) fn texts(chart: &Chart) -> impl Iterator<Item = (&str, String)> {
    let own = chart
        .files
        .keys()
        .filter(|path| !path.starts_with("charts/"));
    own.filter_map(|path| Some((path.as_str(), chart.text(path)?)))
}

fn add_templates(chart: &Chart, reads: &mut Reads) {
    // Files beside the templates, and defaults too, may go through `tpl`.
    let is_template = |path: &str, text: &str| {
        path.starts_with("templates/") && path != "templates/NOTES.txt"
            || !path.ends_with(".md") && !path.ends_with("NOTES.txt") && text.contains(".Values")
    };
    for (_, text) in texts(chart).filter(|(path, text)| is_template(path, text)) {
        reads.add(&text);
    }
    for library in chart
        .subcharts
        .iter()
        .filter(|subchart| subchart.metadata["type"] == "library")
    {
        add_templates(library, reads);
    }
}
