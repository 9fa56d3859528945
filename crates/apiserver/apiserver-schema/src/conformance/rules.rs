//! Rules in CEL.

use serde_json::{Value, json};

use super::{NOTHING, complaints, complaints_on_update, parse, schema_of, widget};
use crate::cause::CauseReason;
use crate::{Cause, Schema};

#[test]
fn rules_are_evaluated_where_they_stand() {
    let schema = parse(json!({
        "type": "object",
        "properties": {
            "min": {"type": "integer"}, "max": {"type": "integer"},
            "name": {"type": "string",
                     "x-kubernetes-validations": [{"rule": "self.startsWith('x')"}]},
        },
        "x-kubernetes-validations":
            [{"rule": "self.min <= self.max", "message": "min must not exceed max"}],
    }));
    let exceeds = "spec: Invalid value: min must not exceed max (FieldValueInvalid)";
    let good = json!({"min": 1, "max": 2, "name": "xy"});
    assert_eq!(complaints(&schema, good.clone()), NOTHING);
    assert_eq!(complaints(&schema, json!({"min": 3, "max": 2})), [exceeds]);
    assert_eq!(
        complaints(&schema, json!({"min": 3, "max": 2, "name": "y"})),
        [
            "spec.name: Invalid value: \"y\": failed rule: self.startsWith('x') \
             (FieldValueInvalid)",
            exceeds,
        ]
    );
    assert_eq!(
        complaints(&schema, json!({"min": 1})),
        [
            "spec: Invalid value: \"object\": no such key: max evaluating rule: min must not exceed \
          max (FieldValueInvalid)"
        ]
    );
    assert_eq!(
        complaints_on_update(&schema, good, json!({"min": 9, "max": 2, "name": "xy"})),
        [exceeds]
    );
}

#[test]
fn rules_give_messages_reasons_and_paths() {
    let schema = parse(json!({
        "type": "object",
        "properties": {"n": {"type": "integer"}, "a": {"type": "string"},
                       "k": {"type": "string", "maxLength": 20}},
        "x-kubernetes-validations": [
            {"rule": "self.n < 10", "messageExpression": "'too big for ' + self.k",
             "fieldPath": ".n", "reason": "FieldValueForbidden"},
            {"rule": "has(self.a) || has(self.k)", "message": "a or k",
             "reason": "FieldValueRequired"},
        ],
    }));
    for (spec, line) in [
        (
            json!({"n": 12, "k": "kay"}),
            "spec.n: Forbidden: too big for kay (FieldValueForbidden)",
        ),
        (
            json!({"n": 12, "a": "x"}),
            "spec.n: Forbidden: failed rule: self.n < 10 (FieldValueForbidden)",
        ),
        (
            json!({"n": 1}),
            "spec: Required value: a or k (FieldValueRequired)",
        ),
    ] {
        assert_eq!(complaints(&schema, spec), [line]);
    }
    assert_eq!(complaints(&schema, json!({"n": 1, "k": "x"})), NOTHING);
}

#[test]
fn a_rule_is_about_a_property_or_an_entry_of_a_map() {
    let rule = |path: &str| json!({"rule": "false", "message": "no", "fieldPath": path});
    let text = json!({"type": "string"});
    let schema = parse(json!({
        "type": "object",
        "properties": {"m": {"type": "object", "additionalProperties": text},
                       "o": {"type": "object", "properties": {"a": text}}},
        "x-kubernetes-validations": [rule(".m['k']"), rule(".o['a']")],
    }));
    assert_eq!(
        complaints(&schema, json!({})),
        [
            "spec.m[k]: Invalid value: no (FieldValueInvalid)",
            "spec.o.a: Invalid value: no (FieldValueInvalid)"
        ]
    );
}

#[test]
fn objects_and_lists_are_not_shown_as_duplicates() {
    let rule =
        |path: &str| json!([{"rule": "false", "reason": "FieldValueDuplicate", "fieldPath": path}]);
    let schema = schema_of(json!({
        "m": {"type": "object", "additionalProperties": {"type": "integer"},
              "x-kubernetes-validations": rule(".k")},
        "t": {"type": "string", "x-kubernetes-validations": rule("")},
    }));
    assert_eq!(
        complaints(&schema, json!({"m": {"k": 1}, "t": "x"})),
        [
            "spec.m.[k]: Duplicate value (FieldValueDuplicate)",
            "spec.t: Duplicate value: \"x\" (FieldValueDuplicate)",
        ]
    );
}

#[test]
fn errors_are_told_by_their_cause() {
    let schema = |rule: &str| {
        let number = json!({"type": "integer"});
        parse(json!({
            "type": "object", "x-kubernetes-validations": [{"rule": rule}],
            "properties": {"a": number, "b": number, "l": {"type": "array", "maxItems": 9, "items": number},
                           "s": {"type": "string", "maxLength": 9},
                           "p": {"x-kubernetes-int-or-string": true}},
        }))
    };
    for (rule, cause) in [
        ("size([self.b]) == 1", "no such key: b evaluating rule: "),
        ("self.l[5] == 1", "index out of bounds: 5 evaluating rule: "),
        ("1 / self.a == 1", "division by zero evaluating rule: "),
        (
            "self.l.filter(x, x > 5).max() == 1",
            "max called on empty list evaluating rule: ",
        ),
        (
            "int(self.s) == 1",
            "type conversion error from 'string' to 'int' evaluating rule: ",
        ),
        (
            "self.p > 4",
            "'no such overload': call arguments did not match a supported operator, function or \
             macro signature for rule: ",
        ),
    ] {
        let spec = json!({"a": 0, "l": [1], "s": "x", "p": "50%"});
        let line = format!("spec: Invalid value: \"object\": {cause}{rule} (FieldValueInvalid)");
        assert_eq!(complaints(&schema(rule), spec), [line]);
    }
}

#[test]
fn transition_rules_need_a_value_before() {
    let schema = schema_of(json!({
        "id": {"type": "string", "x-kubernetes-validations":
               [{"rule": "self == oldSelf", "message": "id is immutable"}]},
        "n": {"type": "integer", "x-kubernetes-validations":
              [{"rule": "self >= oldSelf", "message": "must not shrink"}]},
    }));
    let old = json!({"id": "x", "n": 5});
    assert_eq!(complaints(&schema, old.clone()), NOTHING);
    for (new, expected) in [
        (
            json!({"id": "y", "n": 5}),
            vec!["spec.id: Invalid value: \"y\": id is immutable (FieldValueInvalid)"],
        ),
        (
            json!({"id": "x", "n": 4}),
            vec!["spec.n: Invalid value: 4: must not shrink (FieldValueInvalid)"],
        ),
        (json!({"id": "x", "n": 6}), vec![]),
        (json!({"n": 6}), vec![]),
    ] {
        assert_eq!(complaints_on_update(&schema, old.clone(), new), expected);
    }
    assert_eq!(
        complaints_on_update(&schema, json!({"n": 6}), json!({"id": "z"})),
        NOTHING
    );
}

#[test]
fn what_an_update_leaves_alone_is_tolerated() {
    let even = json!([{"rule": "self % 2 == 0", "message": "must be even"}]);
    let number = json!({"type": "integer", "x-kubernetes-validations": even});
    let complete = json!([{"rule": "self.y > 1"}]);
    let schema = schema_of(json!({
        "n": number,
        "l": {"type": "array", "maxItems": 9, "items": number},
        "o": {"type": "object", "properties": {"y": {"type": "integer"}},
              "x-kubernetes-validations": complete},
        "x": {"type": "integer"},
    }));
    for (old, new, refused, tolerated) in [
        (
            json!({"n": 1}),
            json!({"n": 1, "x": 1}),
            vec![],
            vec!["spec.n"],
        ),
        (json!({"n": 1}), json!({"n": 3}), vec!["spec.n"], vec![]),
        // Items of a list that is not merged are told from others only as a whole.
        (
            json!({"l": [1]}),
            json!({"l": [1], "x": 1}),
            vec![],
            vec!["spec.l[0]"],
        ),
        (
            json!({"l": [1]}),
            json!({"l": [1, 2]}),
            vec!["spec.l[0]"],
            vec![],
        ),
        // A rule that cannot be evaluated is broken all the same.
        (
            json!({"o": {}}),
            json!({"o": {}, "x": 1}),
            vec!["spec.o"],
            vec![],
        ),
    ] {
        let judged = schema.validate(&widget(new.clone()), Some(&widget(old)));
        let fields = |causes: &[Cause]| -> Vec<String> {
            causes.iter().map(|cause| cause.field.clone()).collect()
        };
        let found = (fields(&judged.causes), fields(&judged.tolerated));
        let wanted = [refused, tolerated].map(|fields| fields.into_iter().map(str::to_owned));
        let [refused, tolerated] = wanted.map(Iterator::collect);
        assert_eq!(found, (refused, tolerated), "{new}");
    }
}

#[test]
fn an_optional_value_before_can_be_asked_for() {
    let schema = schema_of(
        json!({"n": {"type": "integer", "x-kubernetes-validations": [{
            "rule": "oldSelf.hasValue() ? self > oldSelf.value() : self == 1",
            "message": "starts at 1 and grows", "optionalOldSelf": true,
        }]}}),
    );
    let refused = |n: i64| {
        [format!(
            "spec.n: Invalid value: {n}: starts at 1 and grows (FieldValueInvalid)"
        )]
    };
    assert_eq!(complaints(&schema, json!({"n": 1})), NOTHING);
    assert_eq!(complaints(&schema, json!({"n": 2})), refused(2));
    assert_eq!(
        complaints_on_update(&schema, json!({"n": 1}), json!({"n": 2})),
        NOTHING
    );
    assert_eq!(
        complaints_on_update(&schema, json!({"n": 3}), json!({"n": 2})),
        refused(2)
    );
}

#[test]
fn items_of_keyed_lists_are_compared_with_themselves() {
    let schema = schema_of(json!({"l": {
        "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["id"],
        "items": {"type": "object", "required": ["id"], "properties": {
            "id": {"type": "string"},
            "v": {"type": "integer", "x-kubernetes-validations": [{"rule": "self >= oldSelf"}]},
        }},
    }}));
    let old = json!({"l": [{"id": "a", "v": 5}, {"id": "b", "v": 1}]});
    let swapped = json!({"l": [{"id": "b", "v": 2}, {"id": "a", "v": 5}, {"id": "c", "v": 0}]});
    assert_eq!(complaints_on_update(&schema, old.clone(), swapped), NOTHING);
    assert_eq!(
        complaints_on_update(&schema, old, json!({"l": [{"id": "b", "v": 0}]})),
        ["spec.l[0].v: Invalid value: 0: failed rule: self >= oldSelf (FieldValueInvalid)"]
    );
}

#[test]
fn values_have_the_types_of_the_schema_in_rules() {
    let schema = parse(json!({
        "type": "object",
        "properties": {
            "ratio": {"type": "number"}, "at": {"type": "string", "format": "date-time"},
            "wait": {"type": "string", "format": "duration"},
            "data": {"type": "string", "format": "byte"},
            "a-b": {"type": "string"}, "namespace": {"type": "string"},
            "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        },
        "x-kubernetes-validations": [
            {"rule": "self.ratio * 2.0 == 2.0"},
            {"rule": "self.at > timestamp('2020-01-01T00:00:00Z')"},
            {"rule": "self.wait == duration('90m')"},
            {"rule": "size(self.data) == 2"},
            {"rule": "self.a__dash__b == 'x' && self.__namespace__ == 'y'"},
            {"rule": "self.labels['a.b/c'] == 'z'"},
        ],
    }));
    let spec = json!({"ratio": 1, "at": "2024-01-01T00:00:00Z", "wait": "1h30m", "data": "YWI=",
                      "a-b": "x", "namespace": "y", "labels": {"a.b/c": "z"}});
    assert_eq!(complaints(&schema, spec), NOTHING);
}

#[test]
fn rules_wait_until_the_object_fits_its_schema() {
    let schema = parse(json!({
        "type": "object",
        "properties": {
            "n": {"type": "integer"},
            "s": {"type": "string", "enum": ["a"]},
            "p": {"type": "string", "pattern": "^a"},
        },
        "x-kubernetes-validations": [{"rule": "self.n > 0"}],
    }));
    for spec in [json!({"n": "x"}), json!({"n": 0, "s": "b"})] {
        let found = complaints(&schema, spec);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].starts_with("<nil>: Invalid value: null: some validation rules"));
    }
    let found = complaints(&schema, json!({"n": 0, "p": "b"}));
    assert!(!found[0].starts_with("<nil>"), "{found:?}");
}

#[test]
fn rules_of_widely_used_definitions_work() {
    let item = json!({"type": "object", "required": ["name"], "properties": {
        "name": {"type": "string", "maxLength": 253}, "protocol": {"type": "string"},
        "tls": {"type": "object", "properties": {"mode": {"type": "string"}}},
    }});
    let spec = json!({
        "listeners": [
            {"name": "web", "protocol": "HTTP"},
            {"name": "secure", "protocol": "HTTPS", "tls": {"mode": "Terminate"}},
        ],
        "replicas": 3, "path": "/a", "timeout": "10s", "size": "1Gi",
        "url": "https://example.com/x", "labels": {"app": "web"}, "port": 80,
    });
    for rule in [
        "self.listeners.all(l1, self.listeners.exists_one(l2, l1.name == l2.name))",
        "self.listeners.all(l, l.protocol in ['HTTP', 'TCP'] ? !has(l.tls) : true)",
        "self.listeners.all(l, (l.protocol == 'HTTPS' && has(l.tls)) ? \
         (l.tls.mode == '' || l.tls.mode == 'Terminate') : true)",
        "self.listeners.filter(l, l.protocol == 'HTTP').size() == 1",
        "self.listeners.map(l, l.name).exists(n, n == 'web')",
        "[has(self.path), has(self.other)].filter(x, x == true).size() <= 1",
        "has(self.path) != has(self.other)",
        "self.replicas in [1, 3, 5] && self.replicas % 2 == 1",
        "1 <= self.replicas && self.replicas <= 5",
        "(self.listeners.size() > 0 ? self.listeners[0].name.size() : 0) + self.replicas <= 128",
        "self.path.matches('^/[a-z]*$')",
        r#"self.path.matches("""^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|[%][0-9a-fA-F]{2})+$""")"#,
        "duration(self.timeout) >= duration('1s')",
        "isURL(self.url) && url(self.url).getScheme() == 'https'",
        "quantity(self.size).isLessThan(quantity('2Gi'))",
        "self.labels.all(k, k.size() < 63 && self.labels[k] != '')",
        "'app' in self.labels",
        "self.?other.orValue('none') == 'none' && self.?path.orValue('none') == '/a'",
        "!self.?labels.?none.hasValue() && self.?labels.?app.value() == 'web'",
        "self.path.lowerAscii() == self.path && self.path.split('/').size() == 2",
        "!format.dns1123Label().validate('web').hasValue()",
        "self.listeners.sortBy(l, l.name)[0].name == self.listeners.map(l, l.name).sort()[0]",
        "self.listeners.all(i, l, i < 2 && l.name != '')",
        "self.labels.all(k, v, k == 'app' && v == 'web')",
        "self.?path.optMap(path, path.size()).orValue(0) == 2",
        "type(self.port) == int ? self.port < 1024 : self.port.endsWith('%')",
        "string(self.replicas) == '3'",
        "!(self.replicas > 3 && self.other == 'x')",
    ] {
        let schema = parse(json!({
            "type": "object",
            "properties": {
                "listeners": {"type": "array", "maxItems": 64, "items": item.clone()},
                "replicas": {"type": "integer"}, "path": {"type": "string"},
                "other": {"type": "string"}, "timeout": {"type": "string"},
                "size": {"type": "string"}, "url": {"type": "string"},
                "port": {"x-kubernetes-int-or-string": true},
                "labels": {"type": "object", "additionalProperties": {"type": "string"}},
            },
            "x-kubernetes-validations": [{"rule": rule}],
        }));
        assert_eq!(complaints(&schema, spec.clone()), NOTHING, "{rule}");
    }
}

#[test]
fn rules_that_may_keep_the_server_busy_are_refused() {
    let nested = json!([{"rule": "self.all(x, self.all(y, x == y))"}]);
    let list = |bound: Option<u64>| {
        let mut list = json!({
            "type": "array", "items": {"type": "string", "maxLength": 10},
            "x-kubernetes-validations": nested,
        });
        if let Some(bound) = bound {
            list["maxItems"] = bound.into();
        }
        json!({"type": "object", "properties": {"list": list}})
    };
    assert!(Schema::parse(&list(Some(100))).is_ok());
    let causes = Schema::parse(&list(None)).unwrap_err();
    let rule = "properties[list].x-kubernetes-validations[0].rule";
    let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
    // Too much for one rule, and for all together.
    assert_eq!(fields, [rule, rule, ""]);
    assert!(
        causes
            .iter()
            .all(|cause| cause.reason == CauseReason::FieldValueForbidden)
    );
}

#[test]
fn what_is_evaluated_often_must_be_cheap() {
    let item = json!({
        "type": "object", "properties": {"text": {"type": "string"}},
        "x-kubernetes-validations": [{"rule": "self.text.matches('^[a-z]+$')"}],
    });
    let schema = |list: Value| json!({"type": "object", "properties": {"list": list}});
    let bounded = json!({"type": "array", "maxItems": 10, "items": item});
    assert!(Schema::parse(&schema(bounded)).is_ok());
    let unbounded = json!({"type": "array", "items": item});
    assert!(Schema::parse(&schema(unbounded)).is_err());
}

#[test]
fn rules_need_to_know_what_they_are_about() {
    let rules = json!([{"rule": "true"}, {"rule": "true"}]);
    let untyped = json!({"x-kubernetes-preserve-unknown-fields": true});
    let mut any = untyped.clone();
    any["x-kubernetes-validations"] = rules.clone();
    let list = json!({"type": "array", "items": untyped, "x-kubernetes-validations": rules});
    for schema in [any, list] {
        let schema = json!({"type": "object", "properties": {"a": schema}});
        let causes = Schema::parse(&schema).unwrap_err();
        assert_eq!(causes.len(), 1, "{causes:?}");
        assert_eq!(causes[0].field, "properties[a].x-kubernetes-validations");
        assert_eq!(causes[0].reason, CauseReason::InternalError);
    }
}

#[test]
fn to_a_message_the_old_value_is_not_optional() {
    for (expression, message) in [
        ("'was %d'.format([dyn(oldSelf)])", "was 2"),
        (
            "'was %d'.format([oldSelf.orValue(0)])",
            "failed rule: self >= oldSelf.orValue(0)",
        ),
    ] {
        let schema = schema_of(
            json!({"n": {"type": "integer", "x-kubernetes-validations": [{
                "rule": "self >= oldSelf.orValue(0)", "optionalOldSelf": true,
                "messageExpression": expression,
            }]}}),
        );
        assert_eq!(
            complaints_on_update(&schema, json!({"n": 2}), json!({"n": 1})),
            [format!(
                "spec.n: Invalid value: 1: {message} (FieldValueInvalid)"
            )]
        );
    }
}
