//! What the installer takes from a configuration: the disk and the kernel arguments.

use nico_yaml::{Error, Node};

use super::Configuration;

/// The patterns of `machine.install.diskSelector`, and the fields of a disk that they test.
const PATTERNS: [(&str, &str); 6] = [
    ("uuid", "uuid"),
    ("wwid", "wwid"),
    ("model", "model"),
    ("serial", "serial"),
    ("modalias", "modalias"),
    ("busPath", "bus_path"),
];

impl Configuration {
    /// The CEL expression by which Talos chooses the disk to install on (`DiskMatchExpression`);
    /// none if the disk is given by its path.
    pub fn disk_expression(&self) -> Result<Option<String>, Error> {
        if let Some(text) = self.text_at("UnattendedInstallConfig.provisioning.diskSelector.match")
        {
            return Ok(Some(text.to_owned()));
        }
        // An empty selector also takes precedence over the path, and matches every disk.
        let Some(selector) = self
            .at("machine.install.diskSelector")
            .filter(|it| it.is_map())
        else {
            return Ok(None);
        };
        let mut terms = vec![r#"disk.transport != "" && !disk.readonly && !disk.cdrom"#.to_owned()];
        for (key, value) in selector.fields().iter().filter(|(_, it)| !it.is_empty()) {
            let text = value.text().unwrap_or_default();
            let pattern = PATTERNS.iter().find(|(name, _)| name == key);
            let term = match (key.as_str(), text) {
                ("size", _) => size_condition(text),
                ("type", "nvme") => Some(r#"disk.transport == "nvme""#.to_owned()),
                ("type", "sd") => Some(r#"disk.transport == "mmc""#.to_owned()),
                ("type", "hdd") => Some("disk.rotational".to_owned()),
                ("type", "ssd") => Some("!disk.rotational".to_owned()),
                _ => pattern.map(|(_, field)| {
                    format!("glob({}, disk.{field})", serde_json::Value::from(text))
                }),
            };
            terms.push(term.ok_or_else(|| {
                value.error(format!("Talos cannot select a disk by this `{key}`"))
            })?);
        }
        Ok(Some(terms.join(" && ")))
    }

    /// The names in `machine.install.extraKernelArgs`, without the values, which can be secret.
    pub fn kernel_argument_names(&self) -> Vec<String> {
        let arguments = self
            .at("machine.install.extraKernelArgs")
            .map_or(&[][..], Node::items);
        let names = arguments
            .iter()
            .filter_map(|it| it.text()?.split('=').next());
        names.map(|name| self.redacted(name)).collect()
    }
}

/// A condition such as `>= 1.5TB` in CEL. Units are those of dustin/go-humanize.
fn size_condition(text: &str) -> Option<String> {
    let text = text.trim();
    let operator = [">=", "<=", "==", ">", "<"]
        .into_iter()
        .find(|it| text.starts_with(it));
    let size = text[operator.map_or(0, str::len)..]
        .trim()
        .replace(',', "")
        .to_ascii_lowercase();
    let (number, unit) = size.split_at(size.find(char::is_alphabetic).unwrap_or(size.len()));
    let unit = unit.strip_suffix('b').unwrap_or(unit);
    let (prefix, base) = unit
        .strip_suffix('i')
        .map_or((unit, 1000_f64), |it| (it, 1024.0));
    let power = ["", "k", "m", "g", "t", "p", "e"]
        .iter()
        .position(|it| *it == prefix)?;
    let bytes = number.trim().parse::<f64>().ok()? * base.powi(power as i32);
    Some(format!(
        "disk.size {} {}u",
        operator.unwrap_or("=="),
        bytes as u64
    ))
}
