//! Small charts with the names of Cilium's and flux-operator's. They read those values of the real ones
//! that decide whether a bootstrap works, and ignore the others.

use nico_simulated_registry::TestChart;

/// Name, values, templates.
const CHARTS: [[&str; 3]; 3] = [
    [
        "cilium",
        include_str!("charts/cilium.values.yaml"),
        include_str!("charts/cilium.yaml"),
    ],
    [
        "flux-operator",
        include_str!("charts/flux-operator.values.yaml"),
        include_str!("charts/flux-operator.yaml"),
    ],
    [
        "flux-instance",
        include_str!("charts/flux-instance.values.yaml"),
        include_str!("charts/flux-instance.yaml"),
    ],
];

/// The names and versions that the starter repository and `nico-flux-bootstrap` pin.
pub(super) fn pinned() -> Vec<(String, String)> {
    let pins = [
        ("cilium", "1.20.4"),
        ("flux-operator", "0.57.0"),
        ("flux-instance", "0.57.0"),
    ];
    pins.map(|(name, version)| (name.to_owned(), version.to_owned()))
        .into()
}

pub(super) fn chart(name: &str, version: &str) -> Option<TestChart> {
    let [_, values, templates] = CHARTS.into_iter().find(|it| it[0] == name)?;
    let chart = TestChart::new(name, version).values(values);
    Some(chart.file("templates/all.yaml", templates))
}
