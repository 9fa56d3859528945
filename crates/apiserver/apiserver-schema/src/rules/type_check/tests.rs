use serde_json::json;

use super::super::expression::Expression;
use super::*;
use crate::node::Node;

/// Checks an expression over a resource with all kinds of fields.
fn verdict_on(source: &str, optional_old_self: bool, wanted: &str) -> Result<(), String> {
    let text = json!({"type": "string"});
    let object = json!({"type": "object", "properties": {"a": text, "v": {"type": "integer"}}});
    let node = Node::read(&json!({
        "type": "object",
        "properties": {
            "size": {"type": "integer"}, "ratio": {"type": "number"}, "on": {"type": "boolean"},
            "name": text, "a-b": text, "namespace": text, "if": text, "in": text,
            "none": {"type": "integer", "nullable": true},
            "port": {"x-kubernetes-int-or-string": true},
            "at": {"type": "string", "format": "date-time"},
            "wait": {"type": "string", "format": "duration"},
            "list": {"type": "array", "items": {"type": "object", "properties":
                     {"v": {"type": "integer"}, "namespace": text}}},
            "names": {"type": "array", "items": text},
            "map": {"type": "object", "additionalProperties": text},
            "any": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
            "open": {"type": "object", "additionalProperties": true},
            "untyped": {"x-kubernetes-preserve-unknown-fields": true},
            "untypeds": {"type": "array", "items":
                         {"x-kubernetes-preserve-unknown-fields": true}},
            "one": object, "other": object,
        },
    }));
    let expression = Expression::parse(source).unwrap();
    let value = Described::new(&node, true);
    check(expression.tree(), value, optional_old_self, wanted).map(|_| ())
}

fn verdict(rule: &str) -> Result<(), String> {
    verdict_on(rule, false, "bool")
}

#[test]
fn rules_that_make_sense_are_let_through() {
    for rule in [
        "self.size > 1 && self.name.startsWith('x')",
        "self.ratio > 1",
        "has(self.name) ? self.a__dash__b == 'x' : true",
        "self.port == 80 || self.port == 'http'",
        "self.port.matches('%$') && self.port + 1 == 2",
        "self.at < timestamp('2030-01-01T00:00:00Z')",
        "self.at - duration('1h') < timestamp('2030-01-01T00:00:00Z')",
        "self.wait + self.wait < duration('1h') && self.at + self.wait > self.at",
        "self.list.all(item, item.v > 0)",
        "self.list.exists_one(item, item.v == 1)",
        "self.list.map(item, item.v).sum() < 10",
        "self.list[0].v == size(self.list)",
        "self.list.all(i, item, i < item.v) && self.map.exists(k, v, k == v)",
        "self.list.map(item, item.v).sort() == [1] && lists.range(2).reverse() == [1, 0]",
        "self.list.sortBy(item, item.v)[0].v == 1",
        "self.list.map(i, {'n': i.v}).all(i, i.n == 1)",
        "self.names.filter(name, name != 'a').size() == 1 && self.names == []",
        "self.map.all(key, self.map[key] == 'x')",
        "self.map.x == 'y' && 'a.b/c' in self.map",
        "self.map.transformMap(k, v, v.size()) == {'a': 1}",
        "self.metadata.name == self.name && self.kind == 'Widget'",
        "quantity('1Gi').isGreaterThan(quantity('1Mi'))",
        "cidr('10.0.0.0/8').containsIP(ip('10.1.1.1'))",
        "sets.contains(['a'], [self.name])",
        "self == oldSelf && self.one == oldSelf.one",
        "type(self.size) == int && type(self.at) == google.protobuf.Timestamp",
        "self.size + 1 > oldSelf.size * 2",
        "self.name.split(',').size() > 1 && self.list.map(i, i.v).isSorted()",
        "[1, 2].all(i, i > 0) && self.ratio < self.size",
        "format.dns1123Label().validate(self.name).hasValue()",
        "self.name.matches('^a') && has(self.any) && has(self.open)",
        "self.one != null && self.at != null && self.port != null",
        "self.?name.orValue('') == '' && self.?one.?v.orValue(0) == 0",
        "self.?one.optMap(one, one.v > 1).orValue(true)",
        "(self.on ? self.size : self.port) == 1 && [[], [1]].size() == 2",
        "'%s is %d'.format([self.name, self.size]) == ''",
    ] {
        assert_eq!(verdict(rule), Ok(()), "{rule}");
    }
}

#[test]
fn fields_may_be_named_as_words_of_cel() {
    for rule in [
        "self.namespace == 'a' && has(self.namespace) && self.__namespace__ == 'a'",
        "self.list.all(item, item.namespace != '')",
        "self.if == self.__if__ && self.__in__ == ''",
        "self.?namespace.hasValue()",
    ] {
        assert_eq!(verdict(rule), Ok(()), "{rule}");
    }
    assert!(verdict("self.__name__ == ''").is_err());
}

#[test]
fn the_value_before_is_optional_if_the_rule_says_so() {
    for (source, optional, is_right) in [
        ("oldSelf == self", false, true),
        ("oldSelf == self", true, false),
        ("oldSelf.hasValue() && oldSelf.value() == self", true, true),
        ("oldSelf.orValue(self) == self", true, true),
        ("oldSelf.?size.orValue(1) == 1", true, true),
        ("oldSelf.size == self.size", true, false),
        ("oldSelf.hasValue()", false, false),
        ("oldSelf.optMap(old, true).orValue(true)", false, false),
    ] {
        let verdict = verdict_on(source, optional, "bool");
        assert_eq!(
            verdict.is_ok(),
            is_right,
            "{source} {optional}: {verdict:?}"
        );
    }
}

#[test]
fn messages_are_texts() {
    for (source, is_right) in [
        ("'a' + self.name", true),
        ("self.on ? 'a' : string(self.size)", true),
        ("self.size", false),
        ("self.port", false),
        ("dyn('a')", false),
        ("optional.of('a')", false),
    ] {
        assert_eq!(
            verdict_on(source, false, "string").is_ok(),
            is_right,
            "{source}"
        );
    }
}

#[test]
fn rules_that_cannot_hold_are_refused() {
    let no_overload = "found no matching overload for";
    for (rule, reason) in [
        ("self.sise > 1", "undefined field 'sise'"),
        ("has(self.nothing)", "undefined field 'nothing'"),
        ("self.?nothing.hasValue()", "undefined field 'nothing'"),
        ("self.list.all(item, item.w > 0)", "undefined field 'w'"),
        ("self.list[0].w == 1", "undefined field 'w'"),
        ("self.metadata.labels.a == 'b'", "undefined field 'labels'"),
        ("has(self.any.field)", "undefined field 'field'"),
        ("has(self.open.field)", "undefined field 'field'"),
        ("has(self.untyped)", "undefined field 'untyped'"),
        ("self.untypeds.size() > 0", "undefined field 'untypeds'"),
        (
            "self.size.x == 1",
            "type 'int' does not support field selection",
        ),
        (
            "other == 1",
            "undeclared reference to 'other' (in container '')",
        ),
        (
            "missing(self.size)",
            "undeclared reference to 'missing' (in container '')",
        ),
        (
            "self.name.missing()",
            "undeclared reference to 'missing' (in container '')",
        ),
        (
            "math.greatest(self.size, 1) == 1",
            "undeclared reference to 'math' (in container '')",
        ),
        (
            "sets.union([1], [2]) == [1]",
            "undeclared reference to 'sets' (in container '')",
        ),
        ("self.size == 'x'", "'_==_' applied to '(int, string)'"),
        ("self.ratio == 1", "'_==_' applied to '(double, int)'"),
        ("self.size == null", "'_==_' applied to '(int, null)'"),
        ("self.none == null", "'_==_' applied to '(int, null)'"),
        (
            "self.names == null",
            "'_==_' applied to '(list(string), null)'",
        ),
        (
            "self.one == self.other",
            "'_==_' applied to '(object, object)'",
        ),
        (
            "self == {'size': 1}",
            "'_==_' applied to '(object, map(string, int))'",
        ),
        (
            "[1, 2] == [1.0, 2.0]",
            "'_==_' applied to '(list(int), list(double))'",
        ),
        (
            "self.list.all(i, i.v > 1) == 1",
            "'_==_' applied to '(bool, int)'",
        ),
        (
            "url(self.name).getPort() == 1",
            "'_==_' applied to '(string, int)'",
        ),
        ("self.size && true", "'_&&_' applied to '(int, bool)'"),
        (
            "self.name + self.size == 'x'",
            "'_+_' applied to '(string, int)'",
        ),
        ("-self.name == 'a'", "'-_' applied to '(string)'"),
        (
            "quantity('1') > quantity('2')",
            "'_>_' applied to '(kubernetes.Quantity, kubernetes.Quantity)'",
        ),
        (
            "(self.on ? 1 : 'a') == 1",
            "'_?_:_' applied to '(bool, int, string)'",
        ),
        ("size(self) == 1", "'size' applied to '(object)'"),
        ("size(self.size) == 1", "'size' applied to '(int)'"),
        ("self.at.size() == 1", "'size' applied to 'timestamp.()'"),
        ("self['size'] == 1", "'_[_]' applied to '(object, string)'"),
        (
            "self.names['a'] == 'a'",
            "'_[_]' applied to '(list(string), string)'",
        ),
        (
            "self.map[0] == 'a'",
            "'_[_]' applied to '(map(string, string), int)'",
        ),
        ("'size' in self", "'@in' applied to '(string, object)'"),
        ("1 in self.names", "'@in' applied to '(int, list(string))'"),
        ("'a' in self.name", "'@in' applied to '(string, string)'"),
        (
            "self.size.startsWith('x')",
            "'startsWith' applied to 'int.(string)'",
        ),
        (
            "self.name.contains(1)",
            "'contains' applied to 'string.(int)'",
        ),
        (
            "self.names.contains('a')",
            "'contains' applied to 'list(string).(string)'",
        ),
        (
            "self.name.reverse() == 'a'",
            "'reverse' applied to 'string.()'",
        ),
        (
            "quantity('1').sign() == 1",
            "'sign' applied to 'kubernetes.Quantity.()'",
        ),
        (
            "sets.equivalent(self.names, [1])",
            "'sets.equivalent' applied to '(list(string), list(int))'",
        ),
        (
            "self.list.all(i, item, i.startsWith('a'))",
            "'startsWith' applied to 'int.(string)'",
        ),
        (
            "self.all(key, true)",
            "expression of type 'object' cannot be range of a comprehension (must be list, map, \
             or dynamic)",
        ),
        (
            "self.names.all(name, name)",
            "'_&&_' applied to '(bool, string)'",
        ),
        (
            "[1, 'a'].size() == 2",
            "expected type 'int' but found 'string'",
        ),
        (
            "{'a': 1, 'b': 'x'}.size() == 2",
            "expected type 'int' but found 'string'",
        ),
        (
            "[self.port, 1].size() == 2",
            "expected type 'dyn' but found 'int'",
        ),
        ("self.name.matches('(')", "invalid matches argument"),
        (
            "'%d'.format(['a']) == ''",
            "clause '%d' cannot be used on string",
        ),
        ("self.name", "cel expression must evaluate to a bool"),
        ("self.port", "cel expression must evaluate to a bool"),
        ("size(self.list)", "cel expression must evaluate to a bool"),
    ] {
        let reason = if reason.contains(" applied to ") {
            format!("{no_overload} {reason}")
        } else {
            reason.to_owned()
        };
        assert_eq!(verdict(rule), Err(reason), "{rule}");
    }
}

#[test]
fn types_that_double_with_each_step_do_no_harm() {
    let step = ".map(x, {'a': x, 'b': x}).map(x, [x, x])";
    let rule = "[1]".to_owned() + &step.repeat(40) + ".size() == 1";
    assert_eq!(verdict(&rule), Ok(()));
}
