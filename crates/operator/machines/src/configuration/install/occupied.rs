//! Protects existing installations from being erased by accident. Performs no I/O.
//!
//! An object whose status records no installation may be new, or it may have lost its status
//! because it was restored from a backup, copied to another cluster or recreated. The disks are
//! therefore checked too. A system is protected if NICO installed it, or if it was installed after
//! the machine was first probed. Any other system may be erased. A disk that cannot be inspected may have a
//! protected one.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::condition;
use nico_api::labels::REPEAT_FULL_INSTALL;
use nico_api::machine::conditions::HARDWARE_INSPECTED;
use nico_api::{Machine, NixosConfiguration};
use serde_json::{Map, Value};

use super::disks::{Disk, Disks, Marker, System};
use super::{describe_disk, format_time, repeat_annotation};

/// An error for disks that may only be erased on explicit request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{}, and spec.fullInstall would erase it; nothing was changed. To keep an existing NixOS \
     installation, set spec.fullInstall to false; to erase the disk, annotate this object with \
     {REPEAT_FULL_INSTALL}={annotation}",
    disks.join("; ")
)]
pub(in super::super) struct Occupied {
    /// One description for each installation that was found.
    disks: Vec<String>,
    /// The annotation value that permits the installation: the time of the newest finding, and the UUIDs of
    /// what could not be inspected. So it never permits erasing a later installation.
    annotation: String,
}

/// The inputs of [`check`] other than the disk findings.
pub(in super::super) struct CheckInput<'a, N> {
    pub(in super::super) configuration: &'a NixosConfiguration,
    pub(in super::super) machine: &'a Machine,
    /// The paths of the layout's disks.
    pub(in super::super) devices: &'a [String],
    /// Freshly gathered facts.
    pub(in super::super) facts: &'a Map<String, Value>,
    /// Looks up the namespace and name of a NixosConfiguration by its `uid`.
    pub(in super::super) name_of: N,
    pub(in super::super) now: Timestamp,
}

/// Checks whether the disks may be erased.
///
/// # Errors
/// Returns [`Occupied`] if a protected installation exists, unless the `repeat-full-install`
/// annotation has the value that the error names.
pub(in super::super) fn check<N>(seen: &Disks, input: &CheckInput<'_, N>) -> Result<(), Occupied>
where
    N: Fn(&str) -> Option<String>,
{
    let mut found: Vec<(Timestamp, String)> = Vec::new();
    let first_probe = first_probe(input.machine);
    let booted = input.now - SignedDuration::from_secs(seen.uptime);
    for disk in &seen.disks {
        let disk_name = disk_name(&disk.name, input.facts);
        for (changed, marker) in &disk.markers {
            let system = disk.systems.first().map(|system| system.name.as_str());
            let owner = installer(marker.as_ref(), input);
            let since = marker
                .as_ref()
                .and_then(|marker| marker.started_at.parse().ok());
            let since = since.unwrap_or(*changed);
            found.push((
                since,
                format!(
                    "{disk_name} has {}, which {owner} installed at {}",
                    system.unwrap_or("a system"),
                    format_time(&Time(since))
                ),
            ));
        }
        if !disk.markers.is_empty() {
            continue;
        }
        for system in &disk.systems {
            if let Some(first) = first_probe
                && is_new(system, disk, first, booted)
            {
                found.push((
                    system.since,
                    format!(
                        "{disk_name} has {}, which was installed at {}, after this machine was \
                         first probed ({})",
                        system.name,
                        format_time(&Time(system.since)),
                        format_time(&Time(first)),
                    ),
                ));
            }
        }
    }
    let uninspected = seen.uninspected_on(input.devices);
    if found.is_empty() && uninspected.is_empty() {
        return Ok(());
    }
    let newest = found.iter().map(|(since, _)| *since).max();
    let uuids = BTreeSet::from_iter(uninspected.iter().map(|it| {
        let plain = it.uuid.chars().filter(char::is_ascii_alphanumeric);
        String::from_iter(plain.take(8))
    }));
    let time = newest.or(first_probe.filter(|_| uuids.contains("")));
    let time = time.map(|it| format_time(&Time(it)));
    let annotation = Vec::from_iter(time.into_iter().chain(uuids)).join("_");
    if repeat_annotation(input.configuration) == Some(annotation.as_str()) {
        return Ok(());
    }
    let mut disks = Vec::from_iter(found.into_iter().map(|(_, sentence)| sentence));
    disks.extend(uninspected.iter().map(|it| {
        let (disk, device) = (disk_name(&it.disk, input.facts), &it.description);
        format!("{disk} has {device}, which NICO cannot inspect")
    }));
    Err(Occupied { disks, annotation })
}

/// Returns the time at which the machine's facts were first gathered.
fn first_probe(machine: &Machine) -> Option<Timestamp> {
    let conditions = &machine.status.as_ref()?.conditions;
    condition::find(conditions, HARDWARE_INSPECTED)
        .filter(|inspected| inspected.status == "True")
        .map(|inspected| inspected.last_transition_time.0)
}

/// Returns whether a system was installed after the first probe. A system that has been running
/// since before that probe is never new, even if a wrong clock gave it a later installation time.
fn is_new(system: &System, disk: &Disk, first_probe: Timestamp, booted: Timestamp) -> bool {
    let runs = |other: &System| other.runs && other.since == system.since;
    let was_seen = disk.systems.iter().any(runs) && booted <= first_probe;
    system.since > first_probe && !was_seen
}

fn disk_name(name: &str, facts: &Map<String, Value>) -> String {
    let known = facts
        .get("storage")
        .and_then(|storage| storage.get("disks")?.as_array());
    let is_same_disk = |known: &&Value| known.get("name").and_then(Value::as_str) == Some(name);
    match known.into_iter().flatten().find(is_same_disk) {
        Some(known) => format!("the disk {}", describe_disk(known)),
        None if name.is_empty() => "the disk of the running system".to_owned(),
        None => format!("the disk {name}"),
    }
}

/// Describes who installed a disk, according to the marker file that NICO wrote to the disk.
fn installer<N>(marker: Option<&Marker>, input: &CheckInput<'_, N>) -> String
where
    N: Fn(&str) -> Option<String>,
{
    let Some(marker) = marker else {
        return "NICO (its marker /var/lib/nio/installation cannot be read)".to_owned();
    };
    let me = input.configuration;
    if me.uid().as_deref() == Some(marker.uid.as_str()) {
        return "this object (whose status has since been lost)".to_owned();
    }
    let name = marker.object.clone();
    match name.or_else(|| (input.name_of)(&marker.uid)) {
        Some(name) if name == full_name(me) => {
            format!("an earlier NixosConfiguration {name}")
        }
        Some(name) => format!("NixosConfiguration {name}"),
        None => format!("a NixosConfiguration with the uid {}", marker.uid),
    }
}

/// Returns `namespace/name`, as written in a marker.
pub(in super::super) fn full_name(configuration: &NixosConfiguration) -> String {
    let namespace = configuration.namespace().unwrap_or_default();
    format!("{namespace}/{}", configuration.name_any())
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
    use nico_api::MachineStatus;
    use serde_json::json;

    use super::*;

    const UID: &str = "0f4dd4ad-0000-4000-8000-000000000001";
    const HOUR: i64 = 3600;

    fn at(hours: i64) -> Timestamp {
        // 2026-01-31T00:00:00Z
        Timestamp::from_second(1_769_817_600 + hours * HOUR).unwrap()
    }

    /// Returns a Machine that was first probed at the given time.
    fn machine(first_probe: Option<Timestamp>) -> Machine {
        let inspected = first_probe.map(|time| Condition {
            type_: HARDWARE_INSPECTED.to_owned(),
            status: "True".to_owned(),
            last_transition_time: Time(time),
            message: String::new(),
            observed_generation: None,
            reason: "Inspected".to_owned(),
        });
        let status = MachineStatus {
            conditions: inspected.into_iter().collect(),
            ..MachineStatus::default()
        };
        Machine {
            status: Some(status),
            ..Machine::default()
        }
    }

    fn web(annotation: Option<&str>) -> NixosConfiguration {
        let mut web = NixosConfiguration::new("web", nico_api::NixosConfigurationSpec::default());
        web.metadata.namespace = Some("default".to_owned());
        web.metadata.uid = Some(UID.to_owned());
        let annotation =
            annotation.map(|annotation| (REPEAT_FULL_INSTALL.to_owned(), annotation.to_owned()));
        web.metadata.annotations = Some(annotation.into_iter().collect());
        web
    }

    /// Returns the error for this script output, checked at 12:00 on a machine with one hour of
    /// uptime.
    fn refusal(
        printed: &str,
        first_probe: Option<i64>,
        annotation: Option<&str>,
    ) -> Option<String> {
        let facts = json!({"storage": {"disks": [{
            "name": "sda", "sizeBytes": 512_110_190_592_u64, "model": "Samsung", "serial": "S6",
        }]}});
        let input = CheckInput {
            configuration: &web(annotation),
            machine: &machine(first_probe.map(at)),
            devices: &["/dev/disk/by-id/a".to_owned()],
            facts: facts.as_object().unwrap(),
            name_of: |uid: &str| (uid == "known").then(|| "default/old".to_owned()),
            now: at(12),
        };
        let printed = format!("uptime\t{HOUR}\n{printed}end\n");
        let seen = Disks::read(printed.as_bytes()).unwrap();
        let checked = check(&seen, &input);
        checked.err().map(|error| error.to_string())
    }

    fn system(name: &str, since: i64, runs: bool) -> String {
        let state = if runs { "running" } else { "present" };
        format!("system\tsda\t{}\t{state}\t{name}\n", at(since).as_second())
    }

    fn marker(content: &str) -> String {
        let nixos = system("NixOS 25.05", 1, false);
        format!("{nixos}mark\tsda\t{}\t{content}\n", at(2).as_second())
    }

    #[test]
    fn an_installation_by_nico_is_protected_and_its_owner_is_named() {
        let cases = [
            (
                format!("{UID} 2026-01-31T01:00:00Z default/web"),
                "this object (whose status has since been lost) installed at 2026-01-31T01:00:00Z",
            ),
            (
                "other 2026-01-31T01:00:00Z default/web".to_owned(),
                "an earlier NixosConfiguration default/web installed",
            ),
            (
                "other 2026-01-31T01:00:00Z lab/db".to_owned(),
                "NixosConfiguration lab/db installed",
            ),
            // Markers written by earlier versions have no name.
            (
                "known 2026-01-31T01:00:00Z".to_owned(),
                "NixosConfiguration default/old installed",
            ),
            (
                "gone 2026-01-31T01:00:00Z".to_owned(),
                "a NixosConfiguration with the uid gone installed",
            ),
            (
                "\u{7f}damaged".to_owned(),
                "cannot be read) installed at 2026-01-31T02:00:00Z",
            ),
        ];
        for (content, expected) in cases {
            // The result is the same for a machine that was never probed.
            for first_probe in [None, Some(0), Some(11)] {
                let message = refusal(&marker(&content), first_probe, None).unwrap();
                assert!(message.contains(expected), "{message}");
                let disk = "the disk sda 512 GB Samsung serial S6 has NixOS 25.05, which ";
                assert!(message.starts_with(disk), "{message}");
            }
        }
    }

    #[test]
    fn the_annotation_must_match_the_newest_installation() {
        let one = marker("a 2026-01-31T01:00:00Z lab/db");
        let two = format!("{one}mark\tsdb\t0\tb 2026-01-31T03:00:00Z lab/db\n");
        let (first, second) = ("2026-01-31T01:00:00Z", "2026-01-31T03:00:00Z");
        let table = [
            (&one, None, Some(first)),
            (&one, Some(first), None),
            (&one, Some("true"), Some(first)),
            (&one, Some(second), Some(first)),
            (&two, Some(first), Some(second)),
            (&two, Some(second), None),
        ];
        for (printed, annotation, advised) in table {
            let message = refusal(printed, None, annotation);
            let expected = advised.map(|value| format!("repeat-full-install={value}"));
            assert_eq!(
                message.is_some(),
                expected.is_some(),
                "{annotation:?}: {message:?}"
            );
            if let (Some(message), Some(expected)) = (message, expected) {
                assert!(message.ends_with(&expected), "{message}");
            }
        }
    }

    #[test]
    fn a_system_not_installed_by_nico_is_protected_only_if_newer_than_the_first_probe() {
        let (runs, is_not_running) = (true, false);
        // The machine booted at 11 o'clock.
        let table = [
            ("never probed", None, 9, runs, false),
            ("installed before the first probe", Some(10), 9, runs, false),
            (
                "installed before the first probe, booted from an installer",
                Some(10),
                9,
                is_not_running,
                false,
            ),
            ("installed since", Some(8), 9, runs, true),
            ("installed since, by hand", Some(8), 9, is_not_running, true),
            (
                "running since before the first probe, with a wrong clock",
                Some(11),
                20,
                runs,
                false,
            ),
        ];
        for (what, first_probe, since, runs, is_kept) in table {
            let message = refusal(
                &system("Debian GNU/Linux 12", since, runs),
                first_probe,
                None,
            );
            assert_eq!(message.is_some(), is_kept, "{what}: {message:?}");
        }
        let message = refusal(&system("Debian GNU/Linux 12", 9, true), Some(8), None).unwrap();
        assert!(
            message.contains(
                "has Debian GNU/Linux 12, which was installed at 2026-01-31T09:00:00Z, after \
                 this machine was first probed (2026-01-31T08:00:00Z)"
            ),
            "{message}"
        );
        assert!(
            message.ends_with("repeat-full-install=2026-01-31T09:00:00Z"),
            "{message}"
        );
    }

    #[test]
    fn a_disk_of_the_layout_that_cannot_be_inspected_is_occupied() {
        let (own, other) = (
            "device\tsda\t/dev/disk/by-id/a\n",
            "device\tsdb\t/dev/disk/by-id/a\n",
        );
        let luks = |uuid: &str| format!("unseen\tsda\tsda1\tcrypto_LUKS\t{uuid}\n");
        for (layout, found, annotation, advised) in [
            (own, String::new(), None, None),
            (own, luks("0123-4567-89"), None, Some("01234567")),
            (own, luks("0123-4567-89"), Some("01234567"), None),
            (
                own,
                luks("abcd-ef01-23"),
                Some("01234567"),
                Some("abcdef01"),
            ),
            (own, luks(""), Some(""), Some("2026-01-31T01:00:00Z_")),
            (other, luks("0123-4567-89"), None, None),
            ("", luks("0123-4567-89"), None, Some("01234567")),
        ] {
            let message = refusal(&format!("{layout}{found}"), Some(1), annotation);
            let value = message.as_ref().and_then(|it| it.rsplit('=').next());
            assert_eq!(value, advised, "{layout}{found}");
            let cause = "serial S6 has sda1 (encrypted), which NICO cannot inspect";
            assert!(message.is_none_or(|it| it.contains(cause)));
        }
    }
}
