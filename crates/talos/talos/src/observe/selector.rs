//! Evaluates the CEL expressions by which Talos selects disks and links (`celenv`). Pure.

use std::sync::Arc;

use cel::{Context, Program};
use nico_talos_api::resources::Link;
use serde_json::{Value, json};

/// The value of each field of a disk that Talos leaves out of the resource when it is empty.
fn empty_disk() -> Value {
    json!({
        "dev_path": "", "size": 0, "pretty_size": "", "io_size": 0, "sector_size": 0, "readonly": false,
        "cdrom": false, "model": "", "firmware_version": "", "serial": "", "modalias": "", "wwid": "",
        "uuid": "", "bus_path": "", "sub_system": "", "transport": "", "rotational": false,
        "secondary_disks": [], "symlinks": [],
    })
}

/// Whether an expression selects the disk with this resource; an error if it cannot be evaluated.
pub(super) fn selects_disk(expression: &str, spec: &Value) -> Result<bool, String> {
    let mut disk = empty_disk();
    for (key, value) in spec.as_object().into_iter().flatten() {
        disk[key] = value.clone();
    }
    let mut context = Context::default();
    context
        .add_variable("disk", disk)
        .map_err(|error| error.to_string())?;
    context.add_variable_from_value("system_disk", false);
    for (power, unit) in (1..).zip(["K", "M", "G", "T", "P", "E"]) {
        context.add_variable_from_value(format!("{unit}iB"), 1024_u64.pow(power));
        context
            .add_variable_from_value(format!("{}B", unit.replace('K', "k")), 1000_u64.pow(power));
    }
    evaluate(expression, context)
}

/// Whether an expression selects a network card; an error if it uses a field that is not read here.
pub(super) fn selects_link(expression: &str, link: &Link) -> Result<bool, String> {
    let link = json!({
        "type": 1, "kind": link.kind, "driver": link.driver, "bus_path": link.bus_path, "mtu": link.mtu,
        "hardware_addr": link.hardware_address, "permanent_addr": link.permanent_address,
    });
    let mut context = Context::default();
    context
        .add_variable("link", link)
        .map_err(|error| error.to_string())?;
    context.add_function("mac", |address: Arc<String>| address);
    evaluate(expression, context)
}

fn evaluate(expression: &str, mut context: Context<'_>) -> Result<bool, String> {
    context.add_function("glob", |pattern: Arc<String>, text: Arc<String>| {
        glob(&pattern, &text)
    });
    let program = Program::compile(expression).map_err(|_| "it is not valid CEL".to_owned())?;
    match program
        .execute(&context)
        .map_err(|error| error.to_string())?
    {
        cel::Value::Bool(is_selected) => Ok(is_selected),
        _ => Err("its result is neither true nor false".to_owned()),
    }
}

/// Whether a text matches a pattern in which only `*` is special.
fn glob(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = text
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    let found = inner.and_then(|inner| {
        middle
            .split('*')
            .try_fold(inner, |rest, part| Some(rest.split_once(part)?.1))
    });
    found.is_some()
}
