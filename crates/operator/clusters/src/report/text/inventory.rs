//! Renders the table of `nico machines`.

use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};

use crate::report::inventory::Inventory;

use super::explanation::of_explanations;
use super::{api, faint, operator, unread};

/// Renders the table of `nico machines`.
pub fn of_inventory(report: &Inventory, with_namespaces: bool, width: usize) -> Vec<Line> {
    let rows: Vec<Branch> = report
        .machines
        .iter()
        .map(|machine| Branch {
            name: match with_namespaces {
                true => Span::new(
                    Tone::Strong,
                    format!("{}/{}", machine.namespace, machine.name),
                ),
                false => Span::new(Tone::Strong, &machine.name),
            },
            cells: vec![
                Span::new(machine.tone, &machine.state),
                machine.cluster.as_deref().unwrap_or("-").into(),
                (&*machine.address).into(),
                (&*machine.hardware).into(),
            ],
            notes: faint(if machine.is_explained {
                &[]
            } else {
                &machine.reasons
            }),
            branches: vec![],
        })
        .collect();
    let mut lines = of_explanations(&report.clusters, width);
    lines.extend(match rows.is_empty() {
        true => list("", &["No machines were found.".into()], width),
        false => set(
            &["NAME", "STATE", "CLUSTER", "ADDRESS", "HARDWARE"],
            &rows,
            width,
        ),
    });
    for cluster in report.clusters.iter().filter(|it| it.in_progress) {
        let activity = format!("{}: {}", cluster.cluster, cluster.activity);
        lines.extend(list("", &[activity.as_str().into()], width));
    }
    lines.extend(unread(&report.unread, width));
    lines.extend(operator(report.operator.as_deref(), width));
    for problem in &report.netboot {
        lines.extend(operator(Some(&format!("network boot: {problem}")), width));
    }
    lines.extend(api(report.api.as_deref(), width));
    lines
}
