use serde_json::{Value, json};

use super::super::expression::Expression;
use super::super::type_check::check;
use super::*;
use crate::node::Node;

/// What a rule costs for a value of this schema.
fn cost_for(schema: &Value, rule: &str) -> u64 {
    let node = Node::read(schema);
    let value = Described::new(&node, false);
    let expression = Expression::parse(rule).unwrap();
    let checked = check(expression.tree(), value, false, "bool");
    let checked = checked.unwrap_or_else(|error| panic!("{rule}: {error}"));
    estimate(expression.tree(), &checked, value)
}

fn cost(rule: &str) -> u64 {
    let text = json!({"type": "string", "maxLength": 10});
    let item = json!({"type": "object", "properties": {"name": text, "v": {"type": "integer"}}});
    let schema = json!({"type": "object", "properties": {
        "n": {"type": "integer"}, "text": {"type": "string"}, "short": text,
        "list": {"type": "array", "items": {"type": "string"}},
        "few": {"type": "array", "maxItems": 10, "items": text},
        "items": {"type": "array", "maxItems": 10, "items": item},
        "map": {"type": "object", "additionalProperties": {"type": "integer"}},
    }});
    cost_for(&schema, rule)
}

#[test]
fn the_estimate_is_that_of_kubernetes() {
    let list = |item: Value| json!({"type": "array", "items": item});
    let map = |value: Value| json!({"type": "object", "additionalProperties": value});
    let of = |name: &str| match name.split_once(' ') {
        Some((name, format)) => json!({"type": name, "format": format}),
        None => json!({"type": name}),
    };
    let either = json!({"x-kubernetes-int-or-string": true});
    let object = json!({"type": "object", "required": ["required"],
        "properties": {"required": of("string"), "other": of("string")}});
    let text = of("string");
    let letters = json!({"type": "string", "enum": ["A", "B", "C", "LongValue"]});
    let three = json!({"type": "object", "properties": {
        "text": text, "a": {"type": "string", "maxLength": 2},
        "b": {"type": "string", "maxLength": 4}}});
    for (schema, rule, expected) in [
        (list(of("number")), "self.all(x, true)", 4_718_591),
        (list(of("string")), "self.all(x, true)", 3_145_727),
        (list(of("boolean")), "self.all(x, true)", 1_887_437),
        (list(list(of("number"))), "self.all(x, true)", 3_145_727),
        (list(object.clone()), "self.all(x, true)", 555_128),
        (list(either.clone()), "self.all(x, true)", 4_718_591),
        (list(of("string duration")), "self.all(x, true)", 2_359_295),
        (list(of("string date")), "self.all(x, true)", 725_936),
        (list(of("string date-time")), "self.all(x, true)", 428_963),
        (map(of("number")), "self.all(x, true)", 1_348_169),
        (map(of("string")), "self.all(x, true)", 1_179_647),
        (map(of("boolean")), "self.all(x, true)", 943_718),
        (map(either.clone()), "self.all(x, true)", 1_348_169),
        (map(of("string date-time")), "self.all(x, true)", 349_526),
        (map(of("number")), "has(self.x)", 0),
        (
            map(text.clone()),
            "self.all(x, x.contains(self[x]))",
            2_752_507,
        ),
        (map(of("integer")), "oldSelf.size() == self.size()", 5),
        (map(of("string date-time")), "self['a'] == self['b']", 8),
        (map(of("string duration")), "self['c'] == self['d']", 8),
        (list(of("number")), "self[1] == 0.0", 2),
        (list(of("number")), "self.all(x, x == 0.0)", 6_291_454),
        (list(text.clone()), "self[1] == self[1]", 314_577),
        (list(either.clone()), "self[0] == 5", 3),
        (list(object), "self[0] == null", 2),
        (
            list(map(of("number"))),
            "self.all(x, x.y == 25.2)",
            6_291_452,
        ),
        (list(map(of("number"))), "self[0].x > 2.0", 4),
        (list(of("string duration")), "self[0].getHours() == 2", 4),
        (text.clone(), "self.contains('test')", 314_574),
        (text.clone(), "self.startsWith('test')", 2),
        (
            text.clone(),
            "size(self + 'hello') > size('hello')",
            314_578,
        ),
        (text.clone(), "self.matches('x')", 314_574),
        (text.clone(), "self.matches('')", 1),
        (text.clone(), "''.matches('(((((((((())))))))))[0-9]')", 7),
        (text.clone(), "self.find('[0-9]+') == ''", 629_147),
        (text.clone(), "self.lowerAscii() == 'lower!'", 314_575),
        (letters, "self.contains('A')", 2),
        (
            list(text.clone()),
            "self.join(' ') == 'aa bb'",
            329_853_068_905,
        ),
        (
            list(text.clone()),
            "self.isSorted() == true",
            329_854_432_052,
        ),
        (
            three.clone(),
            "self.text.replace(self.a, self.b) == 'does not matter'",
            629_154,
        ),
        (three, "self.text.split(self.text) == []", 629_160),
        (either, "isQuantity(self)", 314_574),
    ] {
        assert_eq!(cost_for(&schema, rule), expected, "{rule} of {schema}");
    }
}

#[test]
fn rules_that_look_at_each_value_once_are_cheap_enough() {
    for rule in [
        "self.n > 1 && self.n < 10",
        "self == oldSelf",
        "self.text == oldSelf.text",
        "self.text.startsWith('x') || self.text.matches('^[a-z]+$')",
        "self.list.all(x, x == 'a')",
        "self.list.exists_one(x, x.startsWith('a'))",
        "self.few.all(x, self.few.all(y, self.few.all(z, x == y || y == z)))",
        "self.map.all(key, self.map[key] > 0)",
        "self.list.all(i, x, x == 'a')",
        "self.few.map(x, x + 'y').all(x, x in self.few)",
        "self.few.distinct().size() == 1 && self.few.sort() == self.few",
        "self.few.join(',') == '' && self.few.isSorted() && sets.intersects(self.few, self.few)",
        "self.items.map(i, i.v).isSorted() && self.items.sortBy(i, i.v).size() == 1",
        "lists.range(10).all(i, i > 1) && string(self.n) == '1'",
        "(self.text + self.short).matches('a') && self.short.split(',').all(x, x.contains('a'))",
        "self.?n.orValue(0) == 0 && self.?short.orValue('') == ''",
        "type(self.n) == int && type(self.short) == string",
    ] {
        assert!(cost(rule) <= RULE_LIMIT, "{rule}: {}", cost(rule));
    }
}

#[test]
fn loops_in_loops_without_bounds_cost_too_much() {
    for rule in [
        "self.list.all(x, self.list.all(y, x == y))",
        "self.list.all(x, x in self.list)",
        "self.list.all(x, x.contains(self.short))",
        "self.map.all(a, self.map.exists(b, self.map[a] == self.map[b]))",
        "self.list.map(x, x).all(x, self.list.exists(y, y == x))",
    ] {
        assert!(cost(rule) > RULE_LIMIT, "{rule}: {}", cost(rule));
    }
}

#[test]
fn what_is_made_of_values_of_unknown_size_costs_too_much() {
    for rule in [
        "self.list.distinct().size() == 1",
        "self.list.sort() == self.list",
        "sets.intersects(self.list, self.list)",
        "lists.range(self.n).all(i, i > 1)",
        "self.items.map(i, i.name).join(',') == 'a'",
        "self.items.map(i, i.name).isSorted()",
        "self.few.map(x, x).min() == 'a'",
        "'n is ' + string(self.n) == 'a'",
        "self.?short.orValue('').contains('a')",
        "self.?few.orValue([]).all(x, x == 'a')",
    ] {
        assert!(cost(rule) > RULE_LIMIT, "{rule}: {}", cost(rule));
    }
}
