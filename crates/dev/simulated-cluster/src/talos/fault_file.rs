//! Faults and defects from a file.

use std::time::Duration;

use serde::Deserialize;

use super::apid;
use super::cluster::Cluster;
use super::faults::{Fault, FaultRule};
use super::model::Defect;

/// A file of faults cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FaultFileError {
    /// It is not a list of rules.
    #[error("{0}")]
    Syntax(String),
    /// A rule makes no sense.
    #[error("rule {number}: {why}")]
    Rule {
        /// Which, from 1.
        number: usize,
        /// What is wrong.
        why: String,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    node: Option<String>,
    call: Option<String>,
    fault: String,
    #[serde(default)]
    once: bool,
    #[serde(default)]
    after: u32,
    /// In seconds.
    delay: Option<f64>,
    image: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
enum Rule {
    Call(FaultRule),
    /// With whether it strikes once.
    Defect(Defect, bool),
    PowerOff,
    OtherSecrets,
}

/// The rules of a file, each for one node or for all.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FaultFile(Vec<(Option<String>, Rule)>);

const DEFECTS: [(&str, Defect); 10] = [
    ("falls-back", Defect::FallsBack),
    ("never-returns", Defect::NeverReturns),
    ("disk-full", Defect::DiskFull),
    ("ill-after-upgrade", Defect::IllAfterUpgrade),
    ("no-cold-boot", Defect::NoColdBoot),
    ("learner-not-promoted", Defect::LearnerNotPromoted),
    ("etcd-down", Defect::EtcdDown),
    ("etcd-lagging", Defect::EtcdLagging),
    ("etcd-alarm", Defect::EtcdAlarm),
    ("reset-never-answers", Defect::ResetNeverAnswers),
];

impl Entry {
    fn rule(&self) -> Result<Rule, String> {
        let name = self.fault.as_str();
        let fault = match name {
            "silent-before" => Fault::SilentBefore,
            "silent-after" => Fault::SilentAfter,
            "broken-before" => Fault::BrokenBefore,
            "broken-after" => Fault::BrokenAfter,
            "late" => {
                let delay = self
                    .delay
                    .and_then(|it| Duration::try_from_secs_f64(it).ok());
                Fault::Late(delay.ok_or("late requires a delay in seconds")?)
            }
            _ => return self.of_machine(name),
        };
        let call = self.call.as_deref().unwrap_or("*");
        if call != "*" && !apid::is_call(call) {
            return Err(format!(
                "unknown call {call}; use a name such as Reboot or Lifecycle.Upgrade"
            ));
        }
        let mut rule = FaultRule::new(call, fault).after(self.after);
        rule.node.clone_from(&self.node);
        Ok(Rule::Call(if self.once { rule.times(1) } else { rule }))
    }

    fn of_machine(&self, name: &str) -> Result<Rule, String> {
        let defect = DEFECTS.into_iter().find(|(known, _)| *known == name);
        let rule = match (name, defect) {
            (_, Some((_, defect))) => Rule::Defect(defect, self.once),
            ("image-missing", _) => {
                let image = self.image.clone().unwrap_or_default();
                Rule::Defect(Defect::ImageMissing(image), self.once)
            }
            ("power-off", _) => Rule::PowerOff,
            ("other-secrets", _) => Rule::OtherSecrets,
            _ => {
                return Err(format!(
                    "unknown fault {name}; the call faults are silent-before, silent-after, \
                     broken-before, broken-after and late; the machine faults are {}, \
                     image-missing, power-off and other-secrets",
                    DEFECTS.map(|(name, _)| name).join(", ")
                ));
            }
        };
        if self.call.is_some() || self.after > 0 {
            return Err(format!(
                "{name} is a machine fault and takes neither `call` nor `after`"
            ));
        }
        Ok(rule)
    }
}

impl FaultFile {
    /// Reads a list of rules in YAML or JSON; an empty text has none.
    ///
    /// # Errors
    /// If it is something else, or names a fault or call that there is not.
    pub fn parse(text: &str) -> Result<Self, FaultFileError> {
        let entries: Option<Vec<Entry>> = serde_saphyr::from_str(text)
            .map_err(|error| FaultFileError::Syntax(error.to_string()))?;
        let mut rules = Vec::new();
        for (entry, number) in entries.into_iter().flatten().zip(1..) {
            let rule = entry
                .rule()
                .map_err(|why| FaultFileError::Rule { number, why })?;
            rules.push((entry.node, rule));
        }
        Ok(Self(rules))
    }

    /// Puts these rules in the place of those `before`. Other secrets cannot be taken back.
    ///
    /// # Errors
    /// If a rule names a node that the cluster has not; nothing is changed then.
    pub async fn replace(&self, before: &Self, cluster: &Cluster) -> Result<(), FaultFileError> {
        let names: Vec<String> = cluster.nodes().into_iter().map(|node| node.name).collect();
        for ((node, _), number) in self.0.iter().zip(1..) {
            if let Some(node) = node.as_ref().filter(|node| !names.contains(node)) {
                let why = format!(
                    "there is no node {node}; the nodes are {}",
                    names.join(", ")
                );
                return Err(FaultFileError::Rule { number, why });
            }
        }
        cluster.clear_faults();
        for (_, rule) in &self.0 {
            if let Rule::Call(rule) = rule {
                cluster.add_fault(rule.clone());
            }
        }
        for name in &names {
            let (old, new) = (before.of(name), self.of(name));
            for rule in old.iter().filter(|rule| !new.contains(rule)) {
                match rule {
                    Rule::Defect(defect, _) => cluster.cure(name, defect),
                    Rule::PowerOff => cluster.power_on(name),
                    Rule::Call(_) | Rule::OtherSecrets => {}
                }
            }
            for rule in new.iter().filter(|rule| !old.contains(rule)) {
                match rule {
                    Rule::Defect(defect, true) => cluster.add_defect_once(name, defect.clone()),
                    Rule::Defect(defect, false) => cluster.add_defect(name, defect.clone()),
                    Rule::PowerOff => cluster.power_off(name).await,
                    Rule::OtherSecrets => cluster.give_other_secrets(name).await,
                    Rule::Call(_) => {}
                }
            }
        }
        Ok(())
    }

    fn of(&self, name: &str) -> Vec<&Rule> {
        let meant = self
            .0
            .iter()
            .filter(|(node, _)| node.as_ref().is_none_or(|it| it == name));
        meant.map(|(_, rule)| rule).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_file_has_no_rules() {
        for text in ["", "# none\r\n", "\u{feff}[]"] {
            assert_eq!(FaultFile::parse(text).unwrap(), FaultFile::default());
        }
    }

    #[test]
    fn a_wrong_rule_is_named_with_its_number_and_its_cause() {
        for (rule, cause) in [
            ("{fault: slow}", "unknown fault slow"),
            ("{fault: late}", "requires a delay"),
            ("{fault: late, delay: -1}", "requires a delay"),
            ("{fault: silent-after, call: reboot}", "unknown call"),
            ("{fault: disk-full, call: Reboot}", "takes neither"),
        ] {
            let error = FaultFile::parse(&format!("- fault: etcd-down\n- {rule}")).unwrap_err();
            let error = error.to_string();
            assert!(
                error.starts_with("rule 2: ") && error.contains(cause),
                "{error}"
            );
        }
    }
}
