//! Type checks of CEL expressions against the schema: fields that do not exist, arguments of the
//! wrong type, rules that are not boolean.
//!
//! The rules are those of cel-go's type checker, as Kubernetes configures it.

use std::collections::HashMap;

use kube_cel::cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, ListExpr, LiteralValue, MapExpr,
    operators,
};

use super::constants;
use super::described::Described;
use super::signatures::{self, Signature};
use super::static_type::{BOOL, INT, STRING, Type, Variables};

/// What is known of an expression and its parts.
pub(super) struct Checked<'a>(HashMap<*const IdedExpr, Known<'a>>);

/// What is known of one part.
struct Known<'a> {
    value_type: Type<'a>,
    /// All that it may call; several where the types of the operands are open.
    signatures: Vec<&'static Signature>,
}

impl<'a> Checked<'a> {
    /// The type of a part of the expression.
    pub(super) fn type_of(&self, part: &IdedExpr) -> &Type<'a> {
        let known = self.0.get(&std::ptr::from_ref(part));
        known.map_or(&Type::Dyn, |known| &known.value_type)
    }

    /// What a part of the expression may call, if it is a call.
    pub(super) fn signatures_of(&self, part: &IdedExpr) -> &[&'static Signature] {
        let known = self.0.get(&std::ptr::from_ref(part));
        known.map_or(&[], |known| known.signatures.as_slice())
    }
}

/// The variables that an expression sees.
struct Scope<'a, 'b> {
    name: &'b str,
    value_type: Type<'a>,
    outer: Option<&'b Scope<'a, 'b>>,
}

impl<'a> Scope<'a, '_> {
    fn find(&self, name: &str) -> Option<Type<'a>> {
        if self.name == name {
            return Some(self.value_type.clone());
        }
        self.outer?.find(name)
    }
}

/// Checks an expression over `value`, whose result must be of type `wanted` (`bool` or `string`).
///
/// # Errors
/// The first thing that is wrong, in the words of kube-apiserver.
pub(super) fn check<'a>(
    expression: &IdedExpr,
    value: Described<'a>,
    optional_old_self: bool,
    wanted: &str,
) -> Result<Checked<'a>, String> {
    let value_type = Type::of(value).unwrap_or(Type::Dyn);
    let old_self = Scope {
        name: "oldSelf",
        value_type: if optional_old_self {
            Type::Optional(Box::new(value_type.clone()))
        } else {
            value_type.clone()
        },
        outer: None,
    };
    let scope = Scope {
        name: "self",
        value_type,
        outer: Some(&old_self),
    };
    let mut checker = Checker::default();
    let found = checker.type_of(expression, &scope)?;
    if !matches!(checker.variables.resolve(&found), Type::Plain(name) if name == wanted) {
        return Err(format!("cel expression must evaluate to a {wanted}"));
    }
    for known in checker.known.values_mut() {
        known.value_type = checker.variables.resolve(&known.value_type);
    }
    Ok(Checked(checker.known))
}

/// Checks a boolean expression over variables that may have any type.
pub(super) fn check_untyped(expression: &IdedExpr, variables: &[&str]) -> Result<(), String> {
    fn within(
        expression: &IdedExpr,
        names: &[&str],
        outer: Option<&Scope<'static, '_>>,
    ) -> Result<bool, String> {
        let scope = Scope {
            name: names[0],
            value_type: Type::Dyn,
            outer,
        };
        if names.len() > 1 {
            return within(expression, &names[1..], Some(&scope));
        }
        let mut checker = Checker::default();
        let found = checker.type_of(expression, &scope)?;
        Ok(checker.variables.unify(&[found], &[BOOL]))
    }
    let is_boolean = within(expression, variables, None)?;
    is_boolean
        .then_some(())
        .ok_or_else(|| "the result must be true or false".to_owned())
}

#[derive(Default)]
struct Checker<'a> {
    variables: Variables<'a>,
    known: HashMap<*const IdedExpr, Known<'a>>,
    /// How many calls of `format` are around: lists in them may be mixed.
    formats: usize,
}

impl<'a> Checker<'a> {
    fn type_of(
        &mut self,
        expression: &IdedExpr,
        scope: &Scope<'a, '_>,
    ) -> Result<Type<'a>, String> {
        let mut signatures = Vec::new();
        let found = match &expression.expr {
            Expr::Ident(name) => {
                let found = scope.find(name).or_else(|| signatures::type_named(name));
                found.ok_or_else(|| undeclared(name))?
            }
            Expr::Literal(literal) => type_of_literal(literal),
            Expr::Select(select) => {
                let named = dotted(expression).and_then(|name| signatures::type_named(&name));
                match named {
                    Some(named) => named,
                    None => {
                        let operand = self.type_of(&select.operand, scope)?;
                        let field = self.field_of(&operand, &select.field)?;
                        if select.test { BOOL } else { field }
                    }
                }
            }
            Expr::Call(call) if call.func_name == operators::OPT_SELECT => {
                self.type_of_optional_field(call, scope)?
            }
            Expr::Call(call) => {
                let (result, found) = self.type_of_call(call, scope)?;
                signatures = found;
                result
            }
            Expr::Comprehension(looping) => self.type_of_loop(looping, scope)?,
            Expr::List(list) => self.type_of_list(list, scope)?,
            Expr::Map(map) => self.type_of_map(map, scope)?,
            Expr::Struct(value) => return Err(undeclared(&value.type_name)),
            Expr::Unspecified => Type::Dyn,
        };
        let value_type = self.variables.resolve(&found).within_bounds();
        let known = Known {
            value_type: value_type.clone(),
            signatures,
        };
        self.known.insert(std::ptr::from_ref(expression), known);
        Ok(value_type)
    }

    /// The type of a field. That of an optional value is optional, too.
    fn field_of(&mut self, operand: &Type<'a>, name: &str) -> Result<Type<'a>, String> {
        match operand {
            Type::Dyn => Ok(Type::Dyn),
            Type::Variable(_) => {
                self.variables
                    .unify(&[Type::Dyn], std::slice::from_ref(operand));
                Ok(Type::Dyn)
            }
            Type::Map(entry) => Ok(entry.1.clone()),
            Type::Optional(value) => Ok(Type::Optional(Box::new(self.field_of(value, name)?))),
            Type::Object(value) => {
                // Words of CEL that are names of fields may be written with or without underscores.
                let field = value.field(name);
                let field = field.or_else(|| value.field(&format!("__{name}__")));
                let found = field.and_then(Type::of);
                found.ok_or_else(|| format!("undefined field '{name}'"))
            }
            other => Err(format!("type '{other}' does not support field selection")),
        }
    }

    /// The type of `value.?field`.
    fn type_of_optional_field(
        &mut self,
        call: &CallExpr,
        scope: &Scope<'a, '_>,
    ) -> Result<Type<'a>, String> {
        let [operand, field] = call.args.as_slice() else {
            return Ok(Type::Dyn);
        };
        let Expr::Literal(LiteralValue::String(name)) = &field.expr else {
            return Ok(Type::Dyn);
        };
        let operand = self.type_of(operand, scope)?;
        Ok(match self.field_of(&operand, name.inner())? {
            found if matches!(operand, Type::Optional(_)) => found,
            found => Type::Optional(Box::new(found)),
        })
    }

    fn type_of_call(
        &mut self,
        call: &CallExpr,
        scope: &Scope<'a, '_>,
    ) -> Result<(Type<'a>, Vec<&'static Signature>), String> {
        let prefix = call.target.as_deref().and_then(dotted);
        let prefixed = prefix.map(|prefix| format!("{prefix}.{}", call.func_name));
        let prefixed = prefixed.filter(|name| signatures::of(name).is_some());
        let target = call.target.as_deref().filter(|_| prefixed.is_none());
        let name = prefixed.as_deref().unwrap_or(&call.func_name);
        let operands: Vec<&IdedExpr> = target.into_iter().chain(&call.args).collect();

        let is_format = name == "format";
        self.formats += usize::from(is_format);
        let given = operands.iter().map(|operand| self.type_of(operand, scope));
        let given = given.collect::<Result<Vec<_>, _>>()?;
        self.formats -= usize::from(is_format);

        let found = self.result_of(name, target.is_some(), &given)?;
        constants::check(name, &operands)?;
        if is_format {
            self.check_format(&operands)?;
        }
        Ok(found)
    }

    /// What a call gives, and all that it may call.
    fn result_of(
        &mut self,
        name: &str,
        is_method: bool,
        given: &[Type<'a>],
    ) -> Result<(Type<'a>, Vec<&'static Signature>), String> {
        let declared = signatures::of(name).ok_or_else(|| undeclared(name))?;
        let mut result: Option<Type<'a>> = None;
        let mut fitting = Vec::new();
        for signature in declared.iter().filter(|known| known.is_method == is_method) {
            let first = self.variables.add(signatures::VARIABLES);
            let own = |index: usize| Type::Variable(first + index);
            let wanted = signature.operands.iter();
            let wanted: Vec<Type<'a>> = wanted.map(|operand| operand.replace(&own)).collect();
            if !self.variables.unify(given, &wanted) {
                continue;
            }
            let found = self.variables.resolve(&signature.result.replace(&own));
            result = Some(match result {
                Some(before) if before != found => Type::Dyn,
                _ => found,
            });
            fitting.push(signature);
        }
        match result {
            Some(result) => Ok((result, fitting)),
            None => Err(no_overload(name, is_method, given)),
        }
    }

    /// Checks a constant format with a list of values in place.
    fn check_format(&self, operands: &[&IdedExpr]) -> Result<(), String> {
        let [format, values] = operands else {
            return Ok(());
        };
        let (Expr::Literal(LiteralValue::String(format)), Expr::List(values)) =
            (&format.expr, &values.expr)
        else {
            return Ok(());
        };
        let types = values.elements.iter().map(|value| {
            let known = self.known.get(&std::ptr::from_ref(value));
            known.map_or(Type::Dyn, |known| self.variables.resolve(&known.value_type))
        });
        constants::check_format(format.inner(), &types.collect::<Vec<_>>())
    }

    fn type_of_list(&mut self, list: &ListExpr, scope: &Scope<'a, '_>) -> Result<Type<'a>, String> {
        let mut types = Vec::new();
        for (position, element) in list.elements.iter().enumerate() {
            let found = self.type_of(element, scope)?;
            types.push(present(found, list.optional_indices.contains(&position))?);
        }
        Ok(Type::List(Box::new(self.join(&types)?)))
    }

    fn type_of_map(&mut self, map: &MapExpr, scope: &Scope<'a, '_>) -> Result<Type<'a>, String> {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        for entry in &map.entries {
            let EntryExpr::MapEntry(entry) = &entry.expr else {
                continue;
            };
            keys.push(self.type_of(&entry.key, scope)?);
            let found = self.type_of(&entry.value, scope)?;
            values.push(present(found, entry.optional)?);
        }
        Ok(Type::Map(Box::new((
            self.join(&keys)?,
            self.join(&values)?,
        ))))
    }

    /// The type of all elements of a list or map, which must have the same one.
    fn join(&mut self, types: &[Type<'a>]) -> Result<Type<'a>, String> {
        let Some((first, others)) = types.split_first() else {
            return Ok(Type::Variable(self.variables.add(1)));
        };
        let mut joined = first.clone();
        for other in others {
            let pair = (std::slice::from_ref(&joined), std::slice::from_ref(other));
            joined = if self.variables.unify(pair.0, pair.1) {
                joined.or_more_general(other.clone())
            } else {
                Type::Dyn
            };
            let (first, other) = (self.variables.resolve(first), self.variables.resolve(other));
            if first != other && self.formats == 0 {
                return Err(unexpected(&first, &other));
            }
        }
        Ok(joined)
    }

    fn type_of_loop(
        &mut self,
        looping: &ComprehensionExpr,
        scope: &Scope<'a, '_>,
    ) -> Result<Type<'a>, String> {
        let range = self.type_of(&looping.iter_range, scope)?;
        let start = self.type_of(&looping.accu_init, scope)?;
        // Two variables are the position or key and the value; a single one is an item or a key.
        let (key, value, is_list) = match range {
            Type::List(item) => (INT, *item, true),
            Type::Map(entry) => (entry.0, entry.1, false),
            Type::Dyn => (Type::Dyn, Type::Dyn, false),
            Type::Variable(_) => {
                self.variables.unify(&[Type::Dyn], &[range]);
                (Type::Dyn, Type::Dyn, false)
            }
            other => {
                return Err(format!(
                    "expression of type '{other}' cannot be range of a comprehension (must be \
                     list, map, or dynamic)"
                ));
            }
        };
        let (first, second) = match &looping.iter_var2 {
            Some(second) => (key, Some(second)),
            None if is_list => (value.clone(), None),
            None => (key, None),
        };
        let accumulator = Scope {
            name: &looping.accu_var,
            value_type: start.clone(),
            outer: Some(scope),
        };
        let behind = Scope {
            name: second.map_or("", String::as_str),
            value_type: value,
            outer: Some(&accumulator),
        };
        let inner = Scope {
            name: &looping.iter_var,
            value_type: first,
            outer: Some(&behind),
        };
        let condition = self.type_of(&looping.loop_cond, &inner)?;
        self.expect(BOOL, condition)?;
        let step = self.type_of(&looping.loop_step, &inner)?;
        self.expect(start, step)?;
        self.type_of(&looping.result, &accumulator)
    }

    fn expect(&mut self, wanted: Type<'a>, found: Type<'a>) -> Result<(), String> {
        let (wanted, found) = ([wanted], [found]);
        if self.variables.unify(&wanted, &found) {
            return Ok(());
        }
        Err(unexpected(&wanted[0], &found[0]))
    }
}

fn type_of_literal(literal: &LiteralValue) -> Type<'static> {
    match literal {
        LiteralValue::Boolean(_) => BOOL,
        LiteralValue::Bytes(_) => Type::Plain("bytes"),
        LiteralValue::Double(_) => Type::Plain("double"),
        LiteralValue::Int(_) => INT,
        LiteralValue::Null => Type::Plain("null"),
        LiteralValue::String(_) => STRING,
        LiteralValue::UInt(_) => Type::Plain("uint"),
    }
}

/// An expression such as `a.b.c` as text: it may name a type or a function.
fn dotted(expression: &IdedExpr) -> Option<String> {
    match &expression.expr {
        Expr::Ident(name) => Some(name.clone()),
        Expr::Select(select) if !select.test => {
            Some(format!("{}.{}", dotted(&select.operand)?, select.field))
        }
        _ => None,
    }
}

/// The type of an element, which is there only if its value is if it `is_optional`.
fn present(found: Type<'_>, is_optional: bool) -> Result<Type<'_>, String> {
    match found {
        found if !is_optional => Ok(found),
        Type::Optional(value) => Ok(*value),
        Type::Dyn => Ok(Type::Dyn),
        other => Err(unexpected(&Type::Optional(Box::new(other.clone())), &other)),
    }
}

fn undeclared(name: &str) -> String {
    format!("undeclared reference to '{name}' (in container '')")
}

fn unexpected(wanted: &Type<'_>, found: &Type<'_>) -> String {
    format!("expected type '{wanted}' but found '{found}'")
}

fn no_overload(name: &str, is_method: bool, given: &[Type<'_>]) -> String {
    let mut given: Vec<String> = given.iter().map(Type::to_string).collect();
    let target = if is_method {
        given.remove(0) + "."
    } else {
        String::new()
    };
    let operands = given.join(", ");
    format!("found no matching overload for '{name}' applied to '{target}({operands})'")
}

#[cfg(test)]
mod tests;
