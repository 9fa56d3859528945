use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use super::*;
use crate::fixture::{self, Repository};
use crate::generation::VALIDATOR;

fn rendered(repository: &Repository) -> Result<BTreeMap<String, Output>, Error> {
    let folder = repository.folder();
    Ok(render(&folder, &Settings::read(&folder)?.unwrap())?.files)
}

#[track_caller]
fn texts(repository: &Repository) -> BTreeMap<String, String> {
    let files = rendered(repository)
        .unwrap_or_else(|error| panic!("{error}"))
        .into_iter();
    files
        .map(|(name, output)| (name, String::from_utf8(output.content).unwrap()))
        .collect()
}

#[track_caller]
fn mistakes(repository: &Repository) -> String {
    rendered(repository).map(drop).unwrap_err().to_string()
}

#[test]
fn the_output_is_that_of_makejinja() {
    for generation in ["toml", "yaml"] {
        let (ours, theirs) = (
            texts(&Repository::copy(generation)),
            fixture::data(&format!("{generation}/expected")),
        );
        assert_eq!(Vec::from_iter(ours.keys()), Vec::from_iter(theirs.keys()));
        for (name, text) in ours {
            assert_eq!(text, theirs[&name], "{generation}: {name}");
        }
    }
}

#[test]
fn files_as_windows_saves_them_give_the_same_output() {
    let repository = Repository::copy("toml");
    for (name, text) in repository
        .files()
        .iter()
        .filter(|(name, _)| !name.ends_with(".copied"))
    {
        repository.write(name, text.replace('\n', "\r\n"));
    }
    repository.write(
        "makejinja.toml",
        format!("\u{feff}{}", repository.read("makejinja.toml")),
    );
    let inputs = format!("\u{feff}{}", repository.read("cluster.toml"));
    repository.write(
        "cluster.toml",
        Vec::from_iter(inputs.encode_utf16().flat_map(u16::to_le_bytes)),
    );
    assert_eq!(texts(&repository), fixture::data("toml/expected"));
}

#[test]
fn a_copied_file_always_has_its_mode_and_a_rendered_one_if_the_settings_say_so() {
    let repository = Repository::copy("toml");
    for name in ["nested/.copied", "data.txt.j2"] {
        let path = repository.root().join("template/config").join(name);
        fs::set_permissions(path, Permissions::from_mode(0o750)).unwrap();
    }
    let modes = || {
        let files = rendered(&repository).unwrap();
        [files["nested/.copied"].mode, files["data.txt"].mode]
    };
    assert_eq!(modes(), [Some(0o750), Some(0o750)]);
    repository.replace("makejinja.toml", "copy_metadata = true", "");
    assert_eq!(modes(), [Some(0o750), None]);
}

#[test]
fn every_template_that_fails_is_named_with_its_line() {
    let repository = Repository::copy("toml");
    repository.write(
        "template/scripts/validate.py",
        "class Cilium(Model):\n    routing: str = 'native'\n",
    );
    repository.remove("cloudflare-tunnel.json");
    let templates = [
        ("a.j2", "\n#{ vault('x') }#"),
        ("b.j2", "#{ '%s' % 1 }#\n\n#{ dns.token | b64encode }#"),
        ("c.j2", "#% if cilium.routing != 'none' %#l2#% endif %#"),
        ("d.j2", "#% include 'd.partial.j2' %#"),
        ("d.partial.j2", "\n#% if %#"),
        ("e.j2", "#{ env.HOME }#"),
        ("e2.j2", "#{ deploy_key(dns.token) }#"),
    ];
    for (name, text) in templates {
        repository.write(&format!("template/config/{name}"), text);
    }
    let expected = [
        "a.j2:2: vault is unknown; if Jinja2 or the template's plugin provides it",
        "b.j2:3: filter b64encode is unknown",
        "c.j2:1: NICO does not know how the template computes `cilium.routing`",
        "d.partial.j2:2: unexpected end of block",
        "e.j2:1: NICO does not know how the template computes `env`",
        "e2.j2:1: (hidden) is missing",
        "functions.txt.j2:2: cloudflare-tunnel.json is missing or empty; create it with `cloudflared",
    ];
    let found = mistakes(&repository);
    assert_eq!(found.lines().count(), expected.len(), "{found}");
    for (line, start) in found.lines().zip(expected) {
        assert!(
            line.starts_with(&format!("template/config/{start}")),
            "{line}"
        );
    }
}

#[test]
fn a_field_of_the_templates_own_can_be_set_or_left_out() {
    let repository = Repository::copy("toml");
    let schema =
        "class Cilium(Model):\n    routing: str = 'native'\n    device: str | None = None\n";
    repository.write("template/scripts/validate.py", schema);
    repository.write(
        "template/config/own.j2",
        "#{ cilium.routing }# #{ cilium.device is defined }#",
    );
    repository.replace(
        "cluster.toml",
        "[dns]",
        "[cilium]\nrouting = 'tunnel'\n[dns]",
    );
    assert_eq!(texts(&repository)["own"], "tunnel False");
}

#[test]
fn a_strict_template_whose_validator_reads_the_inputs_gets_none_and_computed_values() {
    let settings = "inputs = ['template/config']\noutput = '.'\nundefined = 'strict'\n";
    let template = "{{ controller_count }} {{ network.vlan_tag or 'untagged' }} {{ talos.firewall }} \
        {{ gateways.dns.address }} {{ gateways.dns.load_balancer_class }} {{ gateway_addresses | length }} \
        {{ cilium.announce }} {{ cluster_issuer }} {{ repository.webhook_provider }} \
        {{ repository.uses_deploy_key }} {{ repository.known_hosts.split()[0] }}";
    let inputs = Repository::copy("toml").read("cluster.toml");
    let repository = Repository::with(&[
        ("makejinja.toml", settings),
        (VALIDATOR, fixture::LATER_VALIDATOR),
        ("template/config/out.jinja", template),
        ("cluster.toml", &inputs),
    ]);
    let common = "1 untagged False 10.0.8.4 None";
    assert_eq!(
        texts(&repository)["out"],
        format!("{common} 3 l2 letsencrypt-production github True bundled.example")
    );
    let internal = "[ingress]\nmode = 'none'\n[certs]\ncluster_issuer = 'mine'\n[dns]";
    repository.replace("cluster.toml", "[dns]", internal);
    assert_eq!(
        texts(&repository)["out"],
        format!("{common} 2 l2 mine none True bundled.example")
    );
}

#[test]
fn a_setting_that_is_not_done_is_named_with_its_line() {
    let cases = [
        (
            "force = true",
            "exec_post = ['make']",
            "9: exec_post: NICO does not support this setting",
        ),
        (
            "force = true",
            "clean = true",
            "9: clean: NICO does not support",
        ),
        (
            "force = true",
            "whitespace.newline_sequence = \"\\r\\n\"",
            "9: whitespace.newline_sequence: ",
        ),
        (
            "force = true",
            "force = 'yes'",
            "9: force: expected true or false",
        ),
        (
            "plugin:Plugin",
            "mine:Plugin",
            "6: loaders: NICO does not run Python",
        ),
        (
            "output = \".\"",
            "output = \"a/../..\"",
            "3: output: the path must be inside",
        ),
        (
            "output = \".\"",
            "output = \"/etc\"",
            "3: output: the path must be inside",
        ),
        (
            "\"cluster.toml\"",
            "\"config.yaml\"",
            "4: data: NICO supports only templates that read",
        ),
        ("chainable", "debug", "8: undefined: "),
        (
            "\"#{\"",
            "\"#%\"",
            "11: delimiter.block_start: the delimiters must differ",
        ),
    ];
    let repository = Repository::copy("toml");
    let settings = repository.read("makejinja.toml");
    for (old, new, expected) in cases {
        repository.write("makejinja.toml", settings.replace(old, new));
        let found = mistakes(&repository);
        assert!(
            found.starts_with(&format!("makejinja.toml:{expected}")),
            "{found}"
        );
    }
    repository.write(
        "makejinja.toml",
        settings.replace("force = true", "clean = false\nquiet = true"),
    );
    assert!(rendered(&repository).is_ok());
    repository.write("template/config/nested/.mjfilter.py", "");
    assert!(
        mistakes(&repository)
            .starts_with("template/config/nested/.mjfilter.py:1: NICO does not run Python")
    );
}

#[test]
fn a_template_that_ends_within_a_tag_is_a_mistake_and_no_panic() {
    let repository = Repository::copy("toml");
    let whole = "#{ 'é\\'%s' % (a['é'], b) | é }#";
    let ends = whole.char_indices().map(|(end, _)| end).skip(2);
    for end in ends.clone() {
        repository.write(&format!("template/config/{end}.j2"), &whole[..end]);
    }
    assert_eq!(mistakes(&repository).lines().count(), ends.count());
}
