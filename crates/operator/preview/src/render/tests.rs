use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use pulldown_cmark::{Event, Options, Parser, Tag};

use super::*;
use crate::report::{FileChange, Preview, PreviewedRevision, Rollout};

/// An updated machine in which every text is `text`.
fn machine(name: &str, text: &str) -> MachinePreview {
    let text = || text.to_owned();
    MachinePreview {
        name: name.to_owned(),
        outcome: Outcome::Update,
        running_commit: Some("a".repeat(40)),
        drain: true,
        changes: Changes {
            packages: vec![PackageChange {
                name: text(),
                change: VersionChange::Upgraded,
                from: vec!["1".to_owned()],
                to: vec![text()],
                dependency: false,
            }],
            units: vec![UnitChange {
                name: text(),
                action: UnitAction::Restart,
                if_active: false,
                why: text(),
            }],
            files: vec![FileChange {
                path: text(),
                change: FileAction::Added,
            }],
            rebuilt: vec![text()],
            reboot: Reboot::Yes,
            reboot_reasons: vec![text()],
            remarks: vec![text()],
            ..Changes::default()
        },
        ..MachinePreview::default()
    }
}

fn preview(reference: &str, machines: Vec<MachinePreview>) -> Preview {
    let updated = machines.iter().filter(|it| it.outcome == Outcome::Update);
    let steps = updated.map(|it| Step {
        change: Change::Update,
        machines: vec![it.name.clone()],
    });
    let cluster = ClusterPreview {
        namespace: "default".to_owned(),
        name: "home".to_owned(),
        revision: PreviewedRevision {
            reference: Some(reference.to_owned()),
            commit: "b".repeat(40),
            ..PreviewedRevision::default()
        },
        rollout: Rollout {
            steps: steps.collect(),
            ..Rollout::default()
        },
        machines,
        ..ClusterPreview::default()
    };
    Preview {
        observed_at: Time(nico_cluster_plan::fixtures::at(0)),
        api: None,
        clusters: vec![cluster],
    }
}

fn plain(preview: &Preview) -> String {
    let lines = text(preview, 80, false);
    String::from_iter(lines.iter().map(|it| it.plain() + "\n"))
}

#[test]
fn machines_with_the_same_changes_are_listed_together() {
    let unchanged = MachinePreview {
        name: "cp-01".to_owned(),
        ..MachinePreview::default()
    };
    let mut report = preview(
        "next",
        vec![
            unchanged.clone(),
            machine("w-01", "x"),
            machine("w-02", "x"),
        ],
    );
    report.clusters[0].revision.untracked = vec!["hosts/w-03.nix".to_owned()];
    let expected = "\
default/home: next (bbbbbbb)
Machines: 2 to update, 2 to reboot, 1 unchanged.

w-01, w-02: update from aaaaaaa
  Reboot: yes, because x
  Packages:
    upgrade  x  1 → x
  Rebuilt: x
  Units:
    restart  x  x
  Files:
    add  x
  Note: x

cp-01: no change

Rollout:
  1. w-01: drain, activate, reboot
  2. w-02: drain, activate, reboot

Notes:
  - Nix cannot see hosts/w-03.nix, because Git does not track it; run `git add`
    to include it
";
    assert_eq!(plain(&report), expected);
    assert_eq!(markdown(&report).matches("| upgrade |").count(), 1);
    assert_eq!(
        plain(&preview("next", vec![unchanged])),
        "default/home: next (bbbbbbb)\nNo machine changes.\n"
    );
}

#[test]
fn text_from_a_repository_is_never_markup_a_mention_or_a_terminal_command() {
    let structure = |text: &str| {
        let mut broken = machine("w-02", text);
        broken.changes.error = Some(text.to_owned());
        let report = preview(text, vec![machine("w-01", text), broken]);
        assert!(!plain(&report).contains('\u{1b}'));
        let (comment, mut structure, mut is_code) = (markdown(&report), Vec::new(), false);
        for event in Parser::new_ext(
            &comment,
            Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH,
        ) {
            match event {
                Event::Text(text) => {
                    assert!(is_code || !text.contains(['@', '#', '<']), "{comment}");
                }
                Event::Code(_) => {}
                other => {
                    is_code = matches!(other, Event::Start(Tag::CodeBlock(_)));
                    structure.push(format!("{other:?}").replace("````", "```"));
                }
            }
        }
        structure
    };
    for text in [
        "@team #12 <img src=x> [a](https://example.com) **b** ~~c~~",
        "a | b \\| `c` ``` </details>",
        "one\n\n# two\n```\n- three \u{1b}[2J",
        "` @team",
        "1. x",
    ] {
        assert_eq!(structure(text), structure("x"), "{text}");
    }
}

#[test]
fn a_comment_always_fits() {
    for (machines, packages, has_all_machines) in
        [(3, 2000, true), (40, 100, true), (500, 5, false)]
    {
        let machines = (0..machines).map(|number| {
            let mut machine = machine(&format!("w-{number}"), &format!("package-{number}"));
            machine.changes.packages = vec![machine.changes.packages[0].clone(); packages];
            machine
        });
        let report = preview("next", machines.collect());
        let comment = markdown(&report);
        assert!(comment.len() <= markdown::MAX_BYTES && comment.contains("was shortened"));
        assert_eq!(
            comment.matches("<details>").count(),
            comment.matches("</details>").count()
        );
        let groups = comment.matches("\n### ").count();
        assert_eq!(
            groups == report.clusters[0].machines.len(),
            has_all_machines
        );
    }
}
