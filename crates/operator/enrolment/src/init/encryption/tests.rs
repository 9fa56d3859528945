use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use nico_requirements::{find, skip};
use tempfile::TempDir;

use super::*;

const TANGD: &str = "/usr/libexec/tangd";

#[test]
fn a_method_is_read_as_people_type_it() {
    for (text, expected) in [
        ("TPM2", Ok("")),
        (
            "tang=http://192.0.2.5:7500/, 192.0.2.6,tang=http://[2001:db8::5]/keys",
            Ok("http://192.0.2.5:7500 http://192.0.2.6 http://[2001:db8::5]/keys"),
        ),
        ("tang=http://nas.lan", Err("no DNS")),
        ("tang=https://192.0.2.5", Err("no TLS")),
        ("tang=http://192.0.2.5/${x}", Err("no URL")),
        ("tang=", Err("no URL")),
        ("tang", Err("expected tpm")),
    ] {
        match (text.parse::<Encryption>(), expected) {
            (Ok(read), Ok(urls)) => assert_eq!(read.tang.join(" "), urls),
            (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
            other => panic!("{text}: {other:?}"),
        }
    }
}

fn server(url: &str, thp: &str) -> Tang {
    Tang {
        url: url.to_owned(),
        thp: thp.to_owned(),
    }
}

#[test]
fn a_flake_keeps_its_method_for_later_machines() {
    let directory = TempDir::new().unwrap();
    let (tpm, tang): (Encryption, Encryption) =
        ("tpm".parse().unwrap(), "tang=192.0.2.5".parse().unwrap());
    assert_eq!(Encryption::choose(directory.path(), None).unwrap(), None);
    for (servers, own, other) in [
        (vec![], &tpm, &tang),
        (vec![server("http://192.0.2.5", "a")], &tang, &tpm),
    ] {
        crate::init::files::write(&directory.path().join(MODULE), render(&servers)).unwrap();
        assert_eq!(
            Encryption::choose(directory.path(), None).unwrap().as_ref(),
            Some(own)
        );
        assert!(Encryption::choose(directory.path(), Some(other)).is_err());
    }
}

/// Runs a script in `directory`, and returns its output.
fn run(directory: &TempDir, script: &str) -> Result<String, String> {
    let script = format!("PATH=$PATH:/usr/sbin\n{}\n{script}", encryption::FUNCTIONS);
    let output = Command::new("bash")
        .args(["-c", &script])
        .current_dir(directory)
        .output()
        .unwrap();
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

/// Evaluates an attribute of the module, for a cluster on 192.0.2.10 and 2001:db8::11.
fn evaluate(directory: &TempDir, servers: &[Tang], attribute: &str) -> Value {
    let template = crate::init::template::current(&crate::init::Distribution::default());
    fs::write(
        directory.path().join("disk.nix"),
        &template["modules/disk.nix"],
    )
    .unwrap();
    fs::write(directory.path().join("encryption.nix"), render(servers)).unwrap();
    let arguments = r#"{ config = { }; disko = { }; pkgs = { clevis = "/usr"; curl = "/usr"; };
        lib = { mkForce = it: it; escapeShellArg = it: "'${it}'"; };
        cluster = { vip = "192.0.2.10"; controlPlane = [ { ip = "2001:db8::11"; } ]; workers = [ { } ]; }; }"#;
    let expression = quote(&format!(
        "(import ./encryption.nix {arguments}).{attribute}"
    ));
    let command =
        format!("nix-instantiate --store dummy:// --eval --strict --json --expr {expression}");
    serde_json::from_str(&run(directory, &command).unwrap()).unwrap()
}

#[test]
fn tang_must_not_need_the_cluster() {
    if find("nix-instantiate").is_none() {
        return skip("nix is not installed");
    }
    let directory = TempDir::new().unwrap();
    for (url, is_outside) in [
        ("http://192.0.2.10", false),
        ("http://192.0.2.10:7500/keys", false),
        ("http://[2001:db8::11]:7500", false),
        ("http://192.0.2.100", true),
        ("http://[2001:db8::1]", true),
    ] {
        let method: Encryption = format!("tang=192.0.2.5,{url}").parse().unwrap();
        assert_eq!(
            method
                .check_outside(&["192.0.2.10", "2001:db8::11", "w-01.lan"])
                .is_ok(),
            is_outside,
            "{url}"
        );
        assert_eq!(
            evaluate(&directory, &[server(url, "a")], "assertions")[0]["assertion"],
            is_outside,
            "{url}"
        );
    }
}

/// Serves the real Tang while the flag is set.
fn start_tang(directory: &TempDir, name: &str) -> (Tang, Arc<AtomicBool>) {
    let (listener, keys) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        directory.path().join(name),
    );
    let url = format!("http://{}", listener.local_addr().unwrap());
    fs::create_dir(&keys).unwrap();
    let is_up = Arc::new(AtomicBool::new(true));
    let serves = Arc::clone(&is_up);
    std::thread::spawn(move || {
        for stream in listener
            .incoming()
            .flatten()
            .filter(|_| serves.load(Ordering::SeqCst))
        {
            let socket = || OwnedFd::from(stream.try_clone().unwrap());
            Command::new(TANGD)
                .arg(&keys)
                .stdin(socket())
                .stdout(socket())
                .status()
                .unwrap();
        }
    });
    let advertisement = run(directory, &encryption::fetch(&format!("{url}/adv"))).unwrap();
    (server(&url, &thumbprint(&advertisement).unwrap()), is_up)
}

#[test]
fn the_module_binds_a_file_that_unlocks_while_any_server_is_up() {
    if !Path::new(TANGD).exists()
        || ["nix-instantiate", "clevis-luks-bind"]
            .map(find)
            .contains(&None)
    {
        return skip("nix, tang-common or clevis-luks is not installed");
    }
    let directory = TempDir::new().unwrap();
    let run = |script: &str| run(&directory, script);
    run("printf secret >key; truncate --size 20M disk
        cryptsetup luksFormat -q --type luks2 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 disk key").unwrap();
    let bind = |servers: &[Tang]| {
        let hook = evaluate(
            &directory,
            servers,
            "disko.devices.disk.main.content.partitions.root.content.postCreateHook",
        );
        run(&format!(
            "device=disk passwordFile=key\n{}",
            hook.as_str().unwrap()
        ))
    };
    let ((first, is_first_up), (second, is_second_up)) =
        (start_tang(&directory, "a"), start_tang(&directory, "b"));
    assert!(
        bind(&[server(&first.url, &second.thp)]).is_err(),
        "another key was trusted"
    );
    assert_eq!(run("unlock_method disk").unwrap(), "passphrase");

    bind(&[first, second.clone()]).unwrap();
    assert_eq!(run("unlock_method disk").unwrap(), "clevis");
    is_first_up.store(false, Ordering::SeqCst);
    assert_eq!(run("test_unlock disk").unwrap(), "");
    is_second_up.store(false, Ordering::SeqCst);
    let problem = run("test_unlock disk").unwrap();
    assert!(
        problem.contains("cannot unlock") && problem.contains(&second.url),
        "{problem}"
    );

    // A token of systemd counts unless it needs a PIN, or works only in the initrd or with this kernel.
    run("cryptsetup token remove --token-id 0 disk").unwrap();
    for (pin, pcr, method) in [
        (true, 7, "passphrase"),
        (false, 15, "passphrase"),
        (false, 9, "passphrase"),
        (false, 14, "tpm"),
        (false, 7, "tpm"),
    ] {
        let token = json!({"type": "systemd-tpm2", "keyslots": ["1"], "tpm2-pin": pin, "tpm2-pcrs": [0, pcr]});
        run(&format!("echo '{token}' | cryptsetup token import --token-id 0 --token-replace --disable-external-tokens disk")).unwrap();
        assert_eq!(run("tpm_plugin=./key; unlock_method disk").unwrap(), method);
    }
    assert!(
        run("tpm_plugin=./key; test_unlock disk")
            .unwrap()
            .contains("the TPM does not unlock")
    );
}

#[test]
fn only_a_volume_that_the_boot_asks_for_counts() {
    let directory = TempDir::new().unwrap();
    for (mounted_at, crypttab, initrd, unit, is_later) in [
        ("/data", "data /dev/sdb1 /etc/data.key", 0, "active", true),
        (
            "/data",
            "data /dev/sdb1 none discard,noauto",
            0,
            "active",
            true,
        ),
        ("/data", "data /dev/sdb1 none discard", 1, "inactive", false),
        ("/data", "data /dev/sdb1", 1, "active", false),
        ("/data", "other /dev/sdb1 /etc/data.key", 1, "active", false),
        ("/data", "", 1, "inactive", true),
        ("/data", "", 0, "inactive", false),
        ("/nix", "data /dev/sdb1 /etc/data.key", 1, "inactive", false),
    ] {
        let script = format!(
            r#"lsblk() {{ echo {mounted_at}; }}
            awk() {{ echo '{crypttab}' | command awk "$1" "$2" "$3"; }}
            systemctl() {{ [ "$1" = show ] && echo {initrd} || echo {unit}; }}
            opens_later data"#
        );
        assert_eq!(run(&directory, &script).is_ok(), is_later, "{script}");
    }
}
