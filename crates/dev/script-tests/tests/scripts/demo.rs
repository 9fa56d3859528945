//! The question of `scripts/demo`. Installing, building and the demo itself only print their names here.

use crate::Project;

const SETUP: &str = r#"
mkdir scripts && cp "$ROOT"/scripts/{demo,prerequisites} scripts
cat >>scripts/prerequisites <<'END'
need_space() { :; }
need_kubernetes() { :; }
install_needed() { echo installing; }
cargo() { echo building; }
as_root() { echo "${*:4}"; }
END
typing() { printf "$1" | script --quiet --return --command "$2" typescript; }
"#;

#[test]
fn only_a_terminal_is_asked_and_before_anything_is_installed() {
    let steps = [
        "Continue?",
        "installing",
        "building",
        "sandbox demo --yes --keep",
    ];
    for (command, expected) in [
        ("scripts/demo --keep </dev/null", &steps[1..]),
        (r"typing '\n' 'scripts/demo --keep'", &steps[..]),
        (r"typing 'n\n' 'scripts/demo --keep'", &steps[..1]),
        ("typing '' 'scripts/demo --yes --keep'", &steps[1..]),
        ("scripts/demo --kep", &[]),
    ] {
        let (succeeded, output) = Project::new("", "").run(&format!("{SETUP}{command}"));
        let mut seen = Vec::from_iter(steps.into_iter().filter(|it| output.contains(it)));
        seen.sort_by_key(|it| output.find(it));
        assert_eq!(
            (&*seen, succeeded),
            (expected, expected.len() > 1),
            "{command}: {output}"
        );
    }
}
