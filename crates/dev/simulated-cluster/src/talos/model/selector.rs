//! The selectors for disks and network cards: fields with patterns, and expressions in CEL (`celenv`).

use std::sync::Arc;

use cel::{Context, Program};
use serde_json::Value;

/// Whether a text matches a pattern in which only `*` is special.
pub(super) fn glob(pattern: &str, text: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else {
        return pattern == text;
    };
    text.strip_prefix(start).is_some_and(|rest| {
        (0..=rest.len())
            .filter_map(|at| rest.get(at..))
            .any(|rest| glob(pattern, rest))
    })
}

/// Evaluates an expression about one `disk` or `link`.
pub(super) fn evaluate(expression: &str, name: &str, subject: &Value) -> Result<bool, String> {
    let mut context = Context::default();
    context
        .add_variable(name, subject)
        .map_err(|error| error.to_string())?;
    context.add_variable_from_value("system_disk", false);
    for (power, [metric, binary]) in
        (1..).zip([["kB", "KiB"], ["MB", "MiB"], ["GB", "GiB"], ["TB", "TiB"]])
    {
        context.add_variable_from_value(metric, 1000_u64.pow(power));
        context.add_variable_from_value(binary, 1024_u64.pow(power));
    }
    context.add_function("glob", |pattern: Arc<String>, text: Arc<String>| {
        glob(&pattern, &text)
    });
    context.add_function("mac", |address: Arc<String>| address);
    let program = Program::compile(expression).map_err(|error| error.to_string())?;
    let result = program
        .execute(&context)
        .map_err(|error| error.to_string())?;
    Ok(result == cel::Value::Bool(true))
}

/// The expression for `machine.install.diskSelector` (`DiskMatchExpression`).
pub(super) fn disk_expression(selector: &serde_json::Map<String, Value>) -> Result<String, String> {
    let mut terms = Vec::new();
    for (key, value) in selector {
        let text = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        terms.push(match (key.as_str(), text.as_str()) {
            (_, "") => continue,
            ("name", _) => return Err("selector on name is not supported".to_owned()),
            ("size", _) => {
                size(&text).ok_or_else(|| format!("failed to parse disk size {text}"))?
            }
            ("type", "nvme") => r#"disk.transport == "nvme""#.to_owned(),
            ("type", "sd") => r#"disk.transport == "mmc""#.to_owned(),
            ("type", "hdd") => "disk.rotational".to_owned(),
            ("type", "ssd") => "!disk.rotational".to_owned(),
            ("type", _) => return Err(format!("unsupported disk type {text:?}")),
            ("busPath", _) => format!("glob({text:?}, disk.bus_path)"),
            _ => format!("glob({text:?}, disk.{key})"),
        });
    }
    terms.push(r#"disk.transport != "" && !disk.readonly && !disk.cdrom"#.to_owned());
    Ok(terms.join(" && "))
}

fn size(condition: &str) -> Option<String> {
    let amount = condition.trim_start_matches(['<', '>', '=', ' ']);
    let operator = condition[..condition.len() - amount.len()].trim();
    let number = amount.trim_end_matches(char::is_alphabetic);
    let unit = amount[number.len()..].to_ascii_uppercase();
    let power = "BKMGT".find(unit.chars().next().unwrap_or('B'))?;
    let base: f64 = if unit.contains('I') { 1024.0 } else { 1000.0 };
    let bytes = number.trim().parse::<f64>().ok()? * base.powi(power as i32);
    Some(format!(
        "disk.size {} {}u",
        if operator.is_empty() { "==" } else { operator },
        bytes as u64
    ))
}
