//! Checks what disko needs after it has erased the disks: the keys of encrypted volumes, what unlocks them, and room for the partitions.

use nico_api::machine::{Facts, OperatingSystem};
use nico_boot::encryption;
use nico_ssh::quote;

use super::Refusal;
use crate::nix::anywhere::layout::Layout;

/// The key of a volume for which disko asks a person.
const PROMPT: &str = "prompt";

/// Prints `key PATH` for each key that exists, `tang URL` for each server that has its key, and `size SECTORS PATH` for each disk.
pub(in super::super) fn script(layout: &Layout) -> String {
    let keys = layout.keys.iter().map(|it| quote(it));
    let keys = keys
        .map(|key| format!("if [ -s {key} ] || [ -b {key} ]; then printf 'key %s\\n' {key}; fi\n"));
    let sizes = layout.sizes.iter().map(|it| quote(&it.device)).map(|disk| {
        format!("name=$(readlink -f {disk}); printf 'size %s %s\\n' \"$(cat \"/sys/class/block/${{name##*/}}/size\")\" {disk}\n")
    });
    let servers = layout.tang.iter().flatten().map(|it| {
        let fetch = encryption::fetch(&quote(&format!("{}/adv/{}", it.url, it.thp)));
        format!(
            "if {fetch} | grep -q payload; then printf 'tang %s\\n' {}; fi\n",
            quote(&it.url)
        )
    });
    keys.chain(servers).chain(sizes).collect()
}

/// Checks the layout against the output of [`script`].
///
/// # Errors
/// [`Refusal`].
pub(in super::super) fn check(
    layout: &Layout,
    facts: Facts<'_>,
    output: &str,
) -> Result<(), Refusal> {
    let is_installer = facts.operating_system() == Some(OperatingSystem::Installer);
    for key in &layout.keys {
        let exists = output
            .lines()
            .any(|it| it.strip_prefix("key ") == Some(key));
        // The installer that replaces another system has none of its files.
        let survives = is_installer || key.starts_with("/dev/");
        if key == PROMPT {
            return Err(Refusal::AsksForKey);
        } else if !(exists && survives) {
            return Err(Refusal::MissingKey { path: key.clone() });
        }
    }
    if layout.tang.as_ref().is_some_and(Vec::is_empty) && !facts.has_tpm() {
        return Err(Refusal::NoTpm);
    }
    let responds = |url: &str| {
        output
            .lines()
            .any(|it| it.strip_prefix("tang ") == Some(url))
    };
    // Any one of them unlocks, but the binding needs them all.
    if let Some(silent) = layout.tang.iter().flatten().find(|it| !responds(&it.url)) {
        return Err(Refusal::NoTang(silent.url.clone()));
    }
    // That installer may also have other names for the disks.
    let is_known = |device: &str| is_installer || device.starts_with("/dev/disk/by-id/");
    for disk in layout.sizes.iter().filter(|it| is_known(&it.device)) {
        let sectors = output.lines().find_map(|line| {
            let (sectors, device) = line.strip_prefix("size ")?.split_once(' ')?;
            sectors
                .parse::<u64>()
                .ok()
                .filter(|_| device == disk.device)
        });
        if let Some(bytes) = sectors
            .map(|it| it.saturating_mul(512))
            .filter(|it| *it <= disk.bytes())
        {
            return Err(Refusal::DiskTooSmall {
                device: disk.device.clone(),
                mebibytes: bytes >> 20,
                needed: disk.bytes() >> 20,
            });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use serde_json::json;

    use super::*;
    use crate::nix::anywhere::layout::FUNCTION;

    /// Evaluates a disk with one partition of 2 GiB, and runs the script here.
    fn refusal(content: &str, variant: &str, more_output: &str) -> String {
        let disk = format!(
            r#"{{ device = "/dev/x"; content.partitions.root = {{ size = "2G"; content = {content}; }}; }}"#
        );
        let expression = format!("({FUNCTION}) {{ config.disko.devices.disk.main = {disk}; }}");
        let arguments = [
            "--store",
            "dummy://",
            "--eval",
            "--strict",
            "--json",
            "--expr",
            &expression,
        ];
        let evaluated = Command::new("nix-instantiate")
            .args(arguments)
            .output()
            .unwrap();
        assert!(evaluated.status.success(), "{evaluated:?}");
        let layout = Layout::read(&serde_json::from_slice(&evaluated.stdout).unwrap());
        let output = Command::new("sh")
            .args(["-c", &script(&layout)])
            .output()
            .unwrap();
        let output = String::from_utf8(output.stdout).unwrap() + more_output;
        let facts = json!({"os": {"id": "nixos", "variantId": variant}});
        let checked = check(&layout, Facts::new(facts.as_object()), &output);
        checked.err().map_or_default(|it| it.to_string())
    }

    #[test]
    fn a_disk_is_bound_only_to_a_tpm_or_to_servers_that_respond() {
        let server = |url| json!({"url": url, "thp": "a"});
        for (tang, tpm, output, expected) in [
            (json!(null), "", "", Ok(())),
            (json!([]), "2.0", "", Ok(())),
            (json!([]), "1.2", "", Err(Refusal::NoTpm)),
            (
                json!([server("a"), server("b")]),
                "",
                "tang a\ntang b",
                Ok(()),
            ),
            (
                json!([server("a"), server("b")]),
                "2.0",
                "tang a",
                Err(Refusal::NoTang("b".to_owned())),
            ),
        ] {
            let (layout, facts) = (
                Layout::read(&json!({"tang": tang})),
                json!({"security": {"tpm": tpm}}),
            );
            assert_eq!(
                check(&layout, Facts::new(facts.as_object()), output),
                expected
            );
        }
    }

    #[test]
    fn a_layout_that_would_fail_after_the_erasure_is_refused() {
        if nico_requirements::find("nix-instantiate").is_none() {
            return nico_requirements::skip("nix is not installed");
        }
        let luks = |options| format!(r#"{{ type = "luks"; {options} }}"#);
        let (missing, present) = (
            "reads a key from /no/key",
            r#"passwordFile = "/etc/passwd";"#,
        );
        for (content, variant, output, expected) in [
            (
                luks("askPassword = true;"),
                "installer",
                "",
                "asks for a passphrase",
            ),
            (
                luks(r#"passwordFile = "/no/key";"#),
                "installer",
                "",
                missing,
            ),
            (
                luks(r#"settings.keyFile = "/no/key"; askPassword = true;"#),
                "installer",
                "",
                missing,
            ),
            (
                luks(r#"keyFile = "/etc/passwd"; additionalKeyFiles = [ "/no/key" ];"#),
                "installer",
                "",
                missing,
            ),
            (luks(present), "server", "", "reads a key from /etc/passwd"),
            (luks(present), "installer", "", ""),
            (
                luks(r#"passwordFile = "/no/key"; preCreateHook = "echo >/no/key";"#),
                "server",
                "",
                "",
            ),
            (
                r#"{ datasets.a.options.keylocation = "file:///no/key"; }"#.to_owned(),
                "installer",
                "",
                missing,
            ),
            (
                r#"{ lvs.a.content.options.encryption = "on"; }"#.to_owned(),
                "installer",
                "",
                "asks for a passphrase",
            ),
            (
                "null".to_owned(),
                "installer",
                "size 2097152 /dev/x",
                "has 1024 MiB, but its partitions need 2048",
            ),
            ("null".to_owned(), "installer", "size 8388608 /dev/x", ""),
        ] {
            let refusal = refusal(&content, variant, output);
            assert!(
                refusal.contains(expected) && refusal.is_empty() == expected.is_empty(),
                "{content} {variant}: {refusal}"
            );
        }
    }
}
