use super::*;
use crate::fixture::{LATER_VALIDATOR, Repository, SCHEMATIC};
use crate::generation::{Generation, VALIDATOR};
use crate::starter;

fn read(repository: &Repository) -> Result<Inputs, Error> {
    let folder = repository.folder();
    Inputs::read(&folder, &Settings::read(&folder)?.unwrap())
}

#[track_caller]
fn mistakes(repository: &Repository) -> Vec<String> {
    let found = read(repository).err().map(|error| error.to_string());
    found
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Each case is `old | new | start of the only mistake`, or has no mistake after its second `|`.
#[track_caller]
fn check(repository: &Repository, file: &str, cases: &str) {
    let right = repository.read(file);
    for case in cases.trim().lines() {
        let parts: Vec<_> = case
            .split('|')
            .map(|part| part.trim().replace('¶', "\n"))
            .collect();
        repository.replace(file, &parts[0], &parts[1]);
        let found = mistakes(repository);
        match parts[2].as_str() {
            "" => assert_eq!(found, [""; 0], "{case}"),
            start => assert!(
                found.len() == 1 && found[0].starts_with(&format!("{file}{start}")),
                "{case}\n{found:#?}"
            ),
        }
        repository.write(file, &right);
    }
}

#[test]
fn each_rule_of_cluster_toml_names_line_and_field() {
    let cases = r#"
        8.0/22 | 8.1/22 | :2: network.node_cidr: 10.0.8.1/22 has host bits set; use 10.0.8.0/22
        8.0/22 | 8.0 | :2: network.node_cidr: expected an IPv4 network
        8.0/22 | 08.0/22 | :2: network.node_cidr: expected an IPv4 network
        node_cidr = "10.0.8.0/22" | | :1: network.node_cidr: the field is missing
        0/22" | 0/22"¶vlan_tag = "4095" | :3: network.vlan_tag: expected a number from 1 to 4094
        0/22" | 0/22"¶vlan_tag = 20 | :3: network.vlan_tag: expected a quoted string
        0/22" | 0/22"¶dns_servers = ["1.1.1.1", "dns"] | :3: network.dns_servers: item 2: expected an IPv4 address
        0/22" | 0/22"¶default_gateway = "10.0.0.1" | :3: network.default_gateway: 10.0.0.1 is not in
        0/22" | 0/22"¶ntp_server = [] | :3: network.ntp_server: unknown field; did you mean ntp_servers?
        0/22" | 0/22"¶pod_cidr = "" | :3: network.pod_cidr: this field does not belong here; did you mean kubernetes.pod
        api = | pod_cidr = "10.0.9.0/24"¶api = | :5: kubernetes.pod_cidr: 10.0.9.0/24 overlaps network.node_cidr
        api = | pod_cidr = "10.42.0.0/15"¶api = | :5: kubernetes.pod_cidr: 10.42.0.0/15 overlaps kubernetes.svc_cidr
        api = | svc_cidr = "10.43.0.0/29"¶api = | :5: kubernetes.svc_cidr: 10.43.0.0/29 is too small
        api = | coredns_addr = "10.44.0.1"¶api = | :5: kubernetes.coredns_addr: 10.44.0.1 is not in
        8.2" | 7.2" | :5: kubernetes.api.addr: 10.0.7.2 is not in network.node_cidr
        api.example | API.example | :5: kubernetes.api.tls_sans: item 1: expected a lowercase domain name
        8.4" | 8.3" | :9: gateways.dns: 10.0.8.3 is already used as gateways.internal (cluster.toml:8)
        8.4" | 7.4" | :9: gateways.dns: 10.0.7.4 is not in network.node_cidr (10.0.8.0/22); choose an address in that network, or
        8.5" | 7.5"¶[cilium.bgp]¶router_addr = "10.0.0.1"¶router_asn = "1"¶node_asn = "4294967295" |
        8.5" | 8.5"¶[cilium.bgp]¶router_addr = "10.0.0.1"¶router_asn = "1"¶node_asn = "4294967296" | :14: cilium.bgp.node_asn
        8.5" | 8.5"¶[cilium.bgp]¶router_addr = ""¶router_asn = "1" | :13: cilium.bgp.router_asn: BGP also requires
        external = "10.0.8.5" | | :7: gateways.external: the field is missing; add it, or
        external = "10.0.8.5" | [ingress]¶mode = "none" |
        "10.0.8.5" | ""¶[ingress]¶mode = "none" |
        "10.0.8.5" | "" | :10: gateways.external: the field is missing
        ssh://git@git.example.com:2222/ | git@github.com: | :13: repository.url: expected https://
        known_hosts = | # | :12: repository.known_hosts: add the output of `ssh-keyscan
        git.example.com:2222/home.git"¶known_hosts | github.com:22/a/b"¶# |
        known_hosts = | webhook_provider = "gitea"¶known_hosts = | :14: repository.webhook_provider: expected one of "github",
        "example.com" | "example" | :17: domain.name: expected a lowercase domain name
        token = | # | :19: dns.token: the Cloudflare API token
        token = | provider = "none"¶token = | :21: dns.token: the provider is "none"
        token = | provider = "none"¶[ingress]¶mode = "direct"¶# | :22: ingress.mode: this requires dns.provider
        schematic_id = "a | # | :25: nodes[0].schematic_id: the field is missing; add it, or set talos.schematic_id
        schematic_id = "a | schematic_id = " | :23: talos.schematic_id: expected a 64-character
        "two" | "one" | :33: nodes[1].name: one is already used as nodes[0].name (cluster.toml:26)
        "two" | "worker" | :33: nodes[1].name: global, controller and worker
        "two" | "two-" | :33: nodes[1].name: expected up to 63
        8.12" | 8.1" | :34: nodes[1].address: 10.0.8.1 is already used as network.default_gateway (by default)
        8.12" | 8.2" | :34: nodes[1].address: 10.0.8.2 is already used as kubernetes.api.addr
        8.12" | 12.0" | :34: nodes[1].address: 10.0.12.0 is not in
        8.12" | 11.255" | :34: nodes[1].address: 10.0.11.255 is the network or broadcast address of 10.0.8.0/22
        api = | coredns_addr = "10.43.0.1"¶api = | :5: kubernetes.coredns_addr: 10.43.0.1 is the address of the Kubernetes API
        /dev/sda | sda | :29: nodes[0].disk: expected a full path
        /dev/sda | nvme0n1 | :29: nodes[0].disk: expected a full path
        /dev/sda | sdcard01 |
        = true | = false | :28: nodes[0].controller: there is no control plane node
        = true | = "true" | :28: nodes[0].controller: expected true or false
        "SERIAL" | 'a"b' | :36: nodes[1].disk: use a single line
        00:02" | 00:01" | :37: nodes[1].mac_addr: 02:00:00:00:00:01 is already used as nodes[0].mac_addr
        00:02" | 00-0A" | :37: nodes[1].mac_addr: use lowercase and colons: 02:00:00:00:00:0a
        9_000 | 9001 | :39: nodes[1].mtu: expected a number from 1450 to 9000
        [network] | cilium = 1¶[network] | :1: cilium: expected a table
        "two" | “two” | :33: this line contains a typographic quote
        t0ken" | t0ken | :20: invalid TOML:
    "#;
    let overlap = ":2: network.node_cidr: 10.0.0.0/10 overlaps kubernetes.pod_cidr";
    let repository = Repository::copy("toml");
    check(&repository, "cluster.toml", cases);
    repository.replace("cluster.toml", "8.0/22", "0.0/10");
    assert!(mistakes(&repository)[0].contains(overlap));
}

#[test]
fn the_rules_hold_for_the_two_yaml_files_too() {
    let repository = Repository::copy("yaml");
    let cases = r#"
        --- | cluster_pod_cidr: 192.168.0.0/16 | :1: cluster_pod_cidr: 192.168.0.0/16 overlaps node_cidr
        --- | node_vlan_tag: 20 | :1: node_vlan_tag: expected a quoted string
        --- | node_vlan_tag: | :1: node_vlan_tag: the field is empty; fill it in or remove it
        --- | cilium_bgp_node_asn: "1" | :1: cilium_bgp_node_asn: BGP also requires cilium_bgp_router_addr and
        --- | Repository_Branch: main | :1: Repository_Branch: unknown field; did you mean repository_branch?
        --- | - list | :2: invalid YAML
        repository_name | # | : repository_name: the field is missing
        1.5 | 1.4 | :6: cloudflare_gateway_addr: 192.168.1.4 is already used as cluster_dns_gateway_addr
        example.com | Example.COM |
    "#;
    check(&repository, "cluster.yaml", cases);
    let cases = r#"
        1.11 | 1.2 | :4: nodes[0].address: 192.168.1.2 is already used as cluster_api_addr (cluster.yaml:3)
        /dev/sda | 12345 | :6: nodes[0].disk: expected a quoted string
        schematic_id | # | :3: nodes[0].schematic_id: the field is missing
    "#;
    check(&repository, "nodes.yaml", cases);
    repository.replace("nodes.yaml", "name: ", "name:\u{a0}");
    assert!(
        mistakes(&repository)[0].starts_with("nodes.yaml:3: this line contains a no-break space")
    );
    repository.write("nodes.yaml", "");
    assert!(mistakes(&repository)[0].starts_with("nodes.yaml: nodes: list the nodes"));
}

#[test]
fn the_starter_asks_only_for_what_it_uses() {
    let cases = r#"
        [talos] | [gateways]¶[talos] | :5: gateways: unknown field
        [talos] | [talos]¶version = "1.13.7" | :6: talos.version: expected a version such as v1.2.3
        [talos] | [talos]¶version = "v1.14.0" | :6: talos.version: the starter template does not support this Talos
        [talos] | [talos]¶version = "v1.12.6" | :3: kubernetes.version: Talos 1.12 does not support
        [talos] | [charts]¶mirror = "https://a/b"¶[talos] | :6: charts.mirror: expected oci://
        [talos] | [charts]¶insecure = true¶[talos] | :6: charts.insecure: this applies only to charts.mirror
        [talos] | [charts]¶mirror = "oci://127.0.0.1:5000/a"¶insecure = true¶[talos] |
        ssh://git@github.com | http://127.0.0.1:8080 |
        ssh://git@ | https://me:password@ | :8: repository.url: remove the user name and password
    "#;
    check(&Repository::starter(), "cluster.toml", cases);
}

#[test]
fn the_sample_lacks_only_its_empty_values_and_its_comments_show_the_defaults() {
    let repository = Repository::starter();
    let defaults = read(&repository).unwrap().data;
    repository.write("cluster.toml", starter::SAMPLE);
    assert_eq!(
        mistakes(&repository).len(),
        starter::SAMPLE
            .lines()
            .filter(|line| line.ends_with("\"\"") && !line.starts_with('#'))
            .count()
    );
    assert!(
        mistakes(&repository)
            .iter()
            .all(|mistake| mistake.ends_with("the field is empty; fill it in"))
    );
    assert!(starter::SAMPLE.contains(SCHEMATIC));
    for table in ["talos", "kubernetes"] {
        assert!(starter::SAMPLE.contains(&format!("# version = {}", defaults[table]["version"])));
    }
}

#[test]
fn all_mistakes_come_at_once_in_the_order_of_lines_and_none_quotes_a_token() {
    let repository = Repository::copy("toml");
    let right = repository.read("cluster.toml");
    let lines = right.lines().map(|line| match line.split_once(" = ") {
        Some((key, _)) => format!("{key} = \"Secret T0ken \"\n"),
        None => format!("{line}\n"),
    });
    repository.write("cluster.toml", lines.collect::<String>());
    let Err(Error::Mistakes(found)) = read(&repository) else {
        panic!("no mistakes")
    };
    let assignments = right
        .lines()
        .zip(1..)
        .filter(|(line, _)| line.contains(" = ") && !line.starts_with("known_hosts"));
    assert_eq!(
        Vec::from_iter(found.iter().map(|mistake| mistake.line)),
        Vec::from_iter(assignments.map(|(_, line)| line))
    );
    assert!(!format!("{found:?}").to_lowercase().contains("t0ken"));

    repository.write("cluster.toml", right.replace("t0ken\"", "t0ken"));
    assert!(!mistakes(&repository).concat().contains("t0ken"));
}

#[test]
fn fields_and_defaults_that_a_person_added_to_the_template_count() {
    let repository = Repository::copy("yaml");
    let plugin = "        data.setdefault('cluster_pod_cidr', '100.96.0.0/12')\n        \
                  data.setdefault('replicas', 2)\n        data.setdefault('spegel_enabled', has_peers)\n";
    repository.write("templates/scripts/plugin.py", plugin);
    repository.replace(
        "cluster.yaml",
        "cluster_gateway_addr",
        "second_domain: example.org\ncluster_ingress_addr",
    );
    repository.replace(
        "cluster.yaml",
        "cloudflare_gateway_addr",
        "cloudflare_ingress_addr",
    );
    // This schema has no token, so the inputs need none.
    repository.replace("cluster.yaml", "cloudflare_token", "# ");
    repository.write(
        Generation::Yaml.schemas()[0],
        repository.read("cluster.yaml"),
    );
    let data = read(&repository).unwrap().data;
    let values = [
        "second_domain",
        "cluster_pod_cidr",
        "replicas",
        "spegel_enabled",
    ]
    .map(|key| data[key].to_string());
    assert_eq!(
        values,
        ["\"example.org\"", "\"100.96.0.0/12\"", "2", "false"]
    );
}

#[test]
fn the_first_cluster_toml_is_known_by_its_schema() {
    let repository = Repository::copy("toml");
    repository.write(
        Generation::EarlyToml.schemas()[0],
        "\tcloudflare: #Cloudflare\n",
    );
    let fields = |mistakes: Vec<String>| {
        Vec::from_iter(
            mistakes
                .iter()
                .map(|line| line.split(": ").nth(1).unwrap().to_owned()),
        )
    };
    let expected = "cloudflare.domain cloudflare.token repository.name repository.url repository.known_hosts domain dns talos \
                    nodes[0].schematic_id";
    assert_eq!(fields(mistakes(&repository)).join(" "), expected);
}

#[test]
fn later_fields_and_forms_count_where_the_validator_has_them() {
    let repository = Repository::copy("toml");
    repository.write(VALIDATOR, LATER_VALIDATOR);
    let cases = r#"
        8.2", | 8.11", vip = false, |
        8.2", | 8.12", vip = false, | :5: kubernetes.api.vip: without a VIP, there must be exactly one control plane
        8.2", | 8.11", vip = true, | :27: nodes[0].address: 10.0.8.11 is already used as kubernetes.api.addr
        api.example.com | 100.64.0.1 |
        0/22" | 0/22"¶vlan_tag = 20 |
        0/22" | 0/22"¶vlan_tag = -1 | :3: network.vlan_tag: expected a number from 1 to 4094
        "10.0.8.4" | { load_balancer_class = "mesh" } |
        "10.0.8.4" | { address = "10.0.8.3" } | :9: gateways.dns: 10.0.8.3 is already used as gateways.internal
        "10.0.8.4" | {} | :9: gateways.dns: set either address or load_balancer_class
        8.5" | 7.5"¶[cilium]¶announce = "none" |
        0.8.5" | 42.0.5"¶[cilium]¶announce = "none" | :10: gateways.external: 10.42.0.5 is in kubernetes.pod_cidr
        8.5" | 8.5"¶[cilium]¶announce = "bgp" | :12: cilium.announce: this must be "bgp" if
        token = | provider = "none"¶[ingress]¶mode = "direct"¶# |
        [dns] | [certs]¶cluster_issuer = "internal-ca"¶[dns] | :20: certs.cluster_issuer: the template already has an issuer
        [talos] | [talos]¶firewall = true | :22: talos.admin_cidrs: list the networks
        ssh://git@ | https://me:password@ | :13: repository.url: remove the user name and password
        [network] | controller_count = 3¶[network] | :1: controller_count: unknown field
    "#;
    check(&repository, "cluster.toml", cases);
}

#[test]
fn a_number_loses_the_zeros_that_would_make_it_octal() {
    let repository = Repository::copy("toml");
    repository.replace("cluster.toml", "[network]", "[network]\nvlan_tag = '0100'");
    assert_eq!(
        read(&repository).unwrap().data["network"]["vlan_tag"],
        "100"
    );
}
