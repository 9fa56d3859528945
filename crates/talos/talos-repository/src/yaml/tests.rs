use serde_json::json;

use super::*;

fn one(text: &str) -> Yaml {
    parse(text, "a.yaml").unwrap().remove(0)
}

fn lines(mut document: Yaml) -> Vec<(String, usize)> {
    let mut lines = Vec::new();
    let mut note = |node: &mut Yaml| {
        lines.extend(node.text().map(|text| (text.into(), node.place().line)));
        Ok(())
    };
    document.walk(&mut note).unwrap();
    lines
}

#[test]
fn scalars_have_the_types_of_go() {
    let text =
        "[0o644, 0644, 0x1f, 1_000, -3, 1.5, 089, '1', !!str 2, yes, True, ~, 1.2.3, .inf, 0+1]";
    let expected = json!([
        420, 420, 31, 1000, -3, 1.5, 89, "1", "2", "yes", true, null, "1.2.3", ".inf", "0+1"
    ]);
    assert_eq!(one(text).to_json(), expected);
}

#[test]
fn a_rearranged_value_keeps_its_line_in_a_patch() {
    let file = one("# head\nabove: []\n\nbelow: 1\n");
    let value = |key| file.field(key).cloned();
    let at = file.required("below").unwrap();
    let machine = at.with_fields(vec![("type", value("below")), ("typo", value("above"))]);
    let error = machine.under("machine").to_patch().unwrap_err().to_string();
    assert!(
        error.starts_with("a.yaml:2: Talos has no field machine.typo"),
        "{error}"
    );
}

#[test]
fn a_block_scalar_is_at_the_line_of_its_text() {
    let document = one("a:\n  - |-\n    first\n    second\nb: |\n  last");
    let expected = [("first\nsecond".to_owned(), 3), ("last".to_owned(), 6)];
    assert_eq!(lines(document), expected);
}

#[test]
fn own_fields_win_over_merged_ones() {
    let document = one("a: &a {x: 1, y: 2}\nb: {<<: *a, y: 3}");
    assert_eq!(document.to_json()["b"], json!({"y": 3, "x": 1}));
}

#[test]
fn only_comments_are_removed() {
    let text = "# $A é\na: 'x # y' # $B\r\nb: |\n  # stays\n";
    assert_eq!(without_comments(text), "\na: 'x # y' \r\nb: |\n  # stays\n");
}

#[test]
fn mistakes_have_their_line() {
    let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..9 {
        let aliases = format!("*a{}, ", level - 1).repeat(8);
        bomb += &format!("a{level}: &a{level} [{aliases}]\n");
    }
    for (text, expected) in [
        ("a: 1\na: 2", "a.yaml:2: duplicate key \"a\""),
        ("a: 1\nb: {{ c }}", "a.yaml:2: a key must be a string"),
        ("a: 1\nb: c: d", "a.yaml:2: invalid YAML"),
        (&bomb, "a.yaml:6: the aliases expand"),
    ] {
        let error = parse(text, "a.yaml").err().unwrap().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}
