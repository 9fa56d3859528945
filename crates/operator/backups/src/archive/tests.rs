use std::process::Command;

use nico_sops::{Identity, KeyKind};
use prost::Message;
use sha2::{Digest, Sha256};

use super::snapshot::Response;
use super::*;
use crate::SshKey;

fn keys() -> Keys {
    Keys {
        source: "Secret the-key".to_owned(),
        identities: vec![Identity::generate(KeyKind::Classic)],
    }
}

/// The output of a host whose etcd has this database, and sends this hash for it.
fn output(database: &[u8], hash: &[u8]) -> Vec<u8> {
    let header = "Welcome!\nbackup-distribution: k3s\nbackup-version: v1.34.3+k3s1\nbackup-file: token c2VjcmV0\n\
                  backup-snapshot: follows\n";
    let (mut output, mut remaining) = (header.as_bytes().to_vec(), database.len());
    for blob in database.chunks(32 << 10).chain([hash]) {
        remaining = remaining.saturating_sub(blob.len());
        let response = Response {
            remaining_bytes: remaining as u64,
            blob: blob.to_vec().into(),
        };
        output.push(0);
        output.extend(u32::try_from(response.encoded_len()).unwrap().to_be_bytes());
        output.extend(response.encode_to_vec());
    }
    output
}

fn database() -> Vec<u8> {
    (0..150_000_u32)
        .map(|it| it.to_le_bytes()[0] ^ it.to_le_bytes()[1])
        .collect()
}

fn backup(output: &[u8], keys: &Keys) -> io::Result<Vec<u8>> {
    let mut file = vec![];
    write(output, &mut file, keys, Manifest::default()).map(|_| file)
}

fn good_backup(keys: &Keys) -> Vec<u8> {
    backup(&output(&database(), &Sha256::digest(database())), keys).unwrap()
}

#[test]
fn the_incarnation_follows_from_the_ca() {
    let keys = keys();
    let of = |file: &str| {
        let rest = output(&database(), &Sha256::digest(database()));
        let host = [format!("backup-file: {file}\n").as_bytes(), &rest].concat();
        let mut file = vec![];
        let written = write(&host[..], &mut file, &keys, Manifest::default()).unwrap();
        assert_eq!(
            verify(&file[..], &keys).unwrap(),
            Manifest {
                token: Some(TokenId::of("secret")),
                ..written.clone()
            }
        );
        written.incarnation.unwrap()
    };
    assert_eq!(of("tls/server-ca.crt b2xk"), of("pki/ca.crt b2xk"));
    assert_ne!(of("pki/ca.crt b2xk"), of("pki/ca.crt bmV3"));
}

/// Returns the private key, the public key and the fingerprint from `ssh-keygen`.
fn ssh_key(arguments: &[&str]) -> [String; 3] {
    let script = r#"ssh-keygen -q -f key -N '' "$@" && ssh-keygen -lf key | cut -d ' ' -f 2 | tr -d '\n' >fingerprint"#;
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell
        .args(["-c", script, "sh"])
        .args(arguments)
        .current_dir(&directory);
    assert!(shell.status().unwrap().success());
    ["key", "key.pub", "fingerprint"]
        .map(|it| std::fs::read_to_string(directory.path().join(it)).unwrap())
}

#[test]
fn the_unrestricted_ssh_keys_of_root_open_a_backup() {
    if nico_requirements::find("ssh-keygen").is_none() {
        return nico_requirements::skip("ssh-keygen is not installed");
    }
    let cases = [
        ("", ssh_key(&["-t", "ed25519", "-N", "secret"]), true),
        ("  ", ssh_key(&["-t", "rsa", "-b", "2048"]), true),
        ("command=\"true\" ", ssh_key(&["-t", "ed25519"]), false),
        ("# ", ssh_key(&["-t", "ed25519"]), false),
        ("", ssh_key(&["-t", "ed25519", "-C", "nico"]), false),
    ];
    let unusable = format!("backup-ssh-key: {}", ssh_key(&["-t", "ecdsa"])[1]);
    let lines = cases
        .iter()
        .map(|(options, key, _)| format!("backup-ssh-key: {options}{}", key[1]));
    let header = unusable + &String::from_iter(lines).repeat(2);
    let host = [
        header.as_bytes(),
        &output(&database(), &Sha256::digest(database())),
    ]
    .concat();
    let take = |keys: &Keys| {
        let mut file = vec![];
        (
            write(&host[..], &mut file, keys, Manifest::default()).unwrap(),
            file,
        )
    };
    let ((manifest, file), (_, later)) = (take(&keys()), take(&keys()));
    assert_eq!(manifest.ssh_keys, [&*cases[0].1[2], &*cases[1].1[2]]);
    for (options, [private, ..], opens) in &cases {
        let key =
            SshKey::parse(&private.replace('\n', "\r\n"), || Ok("secret".to_owned())).unwrap();
        assert_eq!(
            verify_file(&file[..], &[key.as_age()]).is_ok(),
            *opens,
            "{options}"
        );
        let own = key.unseal(manifest.sealed_key.as_ref().unwrap());
        assert_eq!(own.is_some(), *opens, "{options}");
        if let Some(own) = own {
            verify_file(&file[..], &[own.as_age()]).unwrap();
            verify_file(&later[..], &[own.as_age()]).unwrap_err();
        }
    }
    let wrong = SshKey::parse(&cases[0].1[0], || Ok("wrong".to_owned()));
    assert_eq!(wrong.err().unwrap().to_string(), "the passphrase is wrong");

    let identities = vec![Identity::generate(KeyKind::PostQuantum)];
    let (manifest, _) = take(&Keys {
        identities,
        ..keys()
    });
    assert_eq!((manifest.ssh_keys.len(), manifest.sealed_key), (0, None));
}

#[test]
fn age_and_tar_open_a_backup() {
    let Some(age) = nico_requirements::find("age") else {
        return nico_requirements::skip("age is not installed");
    };
    let (keys, directory) = (keys(), tempfile::tempdir().unwrap());
    let file = good_backup(&keys);
    let manifest = verify(&file[..], &keys).unwrap();
    assert_eq!(manifest.kubernetes_version.as_deref(), Some("v1.34.3+k3s1"));

    let path = |name| directory.path().join(name);
    std::fs::write(path("backup"), file).unwrap();
    std::fs::write(path("key"), keys.identities[0].to_text()).unwrap();
    let mut unpack = Command::new("sh");
    unpack
        .args(["-c", "\"$0\" --decrypt --identity key backup | tar -x"])
        .arg(age);
    assert!(unpack.current_dir(&directory).status().unwrap().success());
    assert_eq!(std::fs::read(path("files/token")).unwrap(), b"secret");
    assert_eq!(
        std::fs::read(path(SNAPSHOT)).unwrap(),
        [database(), Sha256::digest(database()).to_vec()].concat()
    );
}

#[test]
fn a_backup_that_is_truncated_or_changed_anywhere_is_refused() {
    let keys = keys();
    let file = good_backup(&keys);
    // A cut between two chunks of age leaves only valid chunks.
    let payload = file.windows(4).position(|it| it == b"\n---").unwrap() + 49 + 16;
    let boundaries = (payload..file.len()).step_by((64 << 10) + 16);
    for place in (0..file.len())
        .step_by(9973)
        .chain(boundaries)
        .chain([file.len() - 1])
    {
        let error = verify(&file[..place], &keys).unwrap_err().to_string();
        assert!(
            error.starts_with("it is truncated or damaged"),
            "cut at {place}: {error}"
        );
        let mut changed = file.clone();
        changed[place] ^= 1;
        assert!(verify(&changed[..], &keys).is_err(), "changed at {place}");
    }
}

#[test]
fn a_wrong_key_names_its_secret_and_any_of_several_keys_fits() {
    let (mut both, other) = (keys(), keys());
    let error = verify(&good_backup(&both)[..], &other).unwrap_err();
    assert_eq!(
        error.to_string(),
        "it is encrypted with a key that is not in Secret the-key"
    );
    both.identities.extend(other.identities.clone());
    verify(&good_backup(&both)[..], &other).unwrap();
}

#[test]
fn a_snapshot_that_is_cut_off_or_has_another_hash_is_no_backup() {
    let (keys, whole) = (keys(), output(&database(), &Sha256::digest(database())));
    for (length, expected) in [
        (50, "the host sent no snapshot"),
        (70_000, "the snapshot was cut off"),
        (whole.len() - 39, "the snapshot was cut off"),
    ] {
        assert_eq!(
            backup(&whole[..length], &keys).unwrap_err().to_string(),
            expected
        );
    }
    let file = backup(&output(&database(), &[0; 32]), &keys).unwrap();
    let error = verify(&file[..], &keys).unwrap_err().to_string();
    assert!(
        error.ends_with("the snapshot does not match its hash"),
        "{error}"
    );
}

/// The code of 42ea0160 wrote this file from a snapshot of a real etcd. Its key protects nothing else.
#[test]
fn a_backup_of_42ea0160_is_intact_and_has_an_incarnation() {
    const KEY: &str = "AGE-SECRET-KEY-1VMYFZL9395DJZ56GZA62EYL6XA0K7FTP87GFXEJG9U668UV9M8RS28R9F5";
    let file = include_bytes!("42ea0160.tar.age");
    let manifest = verify_file(&file[..], &[Identity::parse(KEY).unwrap().as_age()]).unwrap();
    assert_eq!(
        (&*manifest.cluster, manifest.incarnation),
        ("home", Some(incarnation(b"ca")))
    );
    assert_eq!(manifest.snapshot_bytes, 20512);
}
