//! Encryption of the data directory and of backups.

use std::fs;
use std::net::TcpListener;

use anyhow::{Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_e2e::{output, skipped, skipped_without};

use crate::server::backups::{WRITES, kill_at_each, unpack_format_2};
use crate::server::laptop::Laptop;

const FIRST: &str = include_str!("../../../crates/support/sops/tests/data/classic.key");
const SECOND: &str = include_str!("../../../crates/support/sops/tests/data/post-quantum.key");

/// A laptop with the data directory of an earlier release, and the age keys `first` and `second`.
fn laptop() -> Result<Laptop> {
    let laptop = Laptop::new()?;
    unpack_format_2(&laptop)?;
    fs::write(laptop.path("first"), FIRST)?;
    fs::write(laptop.path("second"), SECOND)?;
    Ok(laptop)
}

fn shell(laptop: &Laptop, script: &str) -> Result<String> {
    output(&mut laptop.shell(script)?)
}

/// Returns the files in the data directory that contain a private key or the value of a Secret.
fn plaintext(laptop: &Laptop) -> Result<String> {
    let [kept, deleted] =
        ["kept-in-the-database", "deleted-from-the-database"].map(|it| BASE64_STANDARD.encode(it));
    shell(
        laptop,
        &format!("grep -rlF -e 'PRIVATE KEY' -e {kept} -e {deleted} data || test $? = 1"),
    )
}

/// Whether `age` is missing, after saying that the test is skipped.
fn lacks_age() -> bool {
    let is_missing = nico_requirements::find("age").is_none();
    if is_missing {
        nico_requirements::skip("there is no age on the PATH");
    }
    is_missing
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_is_encrypted_with_its_backups_and_opens_only_with_the_current_key()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut laptop = laptop()?;
    let serve = async |laptop: &Laptop, keys: &str| {
        let server = laptop.spawn(&format!("server --listen localhost:0 {keys}"))?;
        server.says("Next").await?;
        let password = shell(
            laptop,
            "kubectl get secret kept -o jsonpath={.data.password} | base64 -d",
        )?;
        ensure!(password == "kept-in-the-database");
        anyhow::Ok(server)
    };
    serve(&laptop, "").await?.stop().await?;
    ensure!(fs::read_to_string(laptop.path("data/format"))? == "2\n");
    ensure!(plaintext(&laptop)?.lines().count() >= 7);

    let server = serve(&laptop, "--age-key-file first").await?;
    laptop.expect("server backup first.age", 0, "is encrypted")?;
    laptop.expect("server kubeconfig list", 0, "local  admin  Valid")?;
    server.stop().await?;
    ensure!(plaintext(&laptop)?.is_empty(), "{}", plaintext(&laptop)?);
    // Earlier releases refuse every format above 2.
    ensure!(fs::read_to_string(laptop.path("data/format"))? == "3\n");

    let checksums = "find data -type f | sort | xargs sha256sum";
    let before = shell(&laptop, checksums)?;
    for command in [
        "server --listen :0",
        "server backup - --data data",
        "server restore first.age --force",
    ] {
        laptop.expect(command, 1, "is encrypted; pass its key")?;
        laptop.expect(
            &format!("{command} --age-key-file second"),
            1,
            "another age key",
        )?;
        laptop.expect(
            &format!("{command} --age-key-file data/format"),
            1,
            "no complete AGE-SECRET-KEY",
        )?;
    }
    ensure!(shell(&laptop, checksums)? == before);

    let server = serve(&laptop, "--age-key-file second --age-key-file first").await?;
    server.stop().await?;
    laptop.expect(
        "server backup - --data data --age-key-file first",
        1,
        "another age key",
    )?;
    let old = "data/backups/replaced-20200101T000000.000Z.jsonl.age";
    laptop.expect(
        &format!("server restore {old} --force --age-key-file first"),
        1,
        "another age key",
    )?;
    laptop
        .environment
        .push(("NICO_AGE_KEY_FILE", "second".to_owned()));
    laptop.nico(&format!("server restore {old} --force"))?;
    let server = serve(&laptop, "").await?;
    shell(&laptop, "kubectl get secret deleted")?;
    server.stop().await?;
    ensure!(plaintext(&laptop)?.is_empty(), "{}", plaintext(&laptop)?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn age_decrypts_the_backups_and_its_own_files_are_restored() -> Result<()> {
    if skipped() || lacks_age() {
        return Ok(());
    }
    let laptop = laptop()?;
    let script = r#"age-keygen -o key 2>&1
        nico server backup plain.jsonl --data data
        age -e -i key -o by-age plain.jsonl
        nico server restore by-age --age-key-file key --data restored
        nico server backup by-nico --age-key-file key --data restored
        age -d -i key -o decrypted.jsonl by-nico
        nico server restore decrypted.jsonl --data decrypted
        grep -qF "$(grep /secrets/default/kept plain.jsonl)" decrypted.jsonl
        test "$(cat restored/format decrypted/format | xargs)" = '3 2'"#;
    shell(&laptop, script).map(drop)
}

/// Kills the server at each of these system calls while it encrypts a directory, and then while it
/// changes the key.
fn kill_while_encrypting(calls: &str, steps: usize) -> Result<()> {
    if skipped_without(&[("strace", "strace")]) || lacks_age() {
        return Ok(());
    }
    let laptop = laptop()?;
    fs::write(laptop.path("second"), shell(&laptop, "age-keygen")?)?;
    let objects = r#"grep '^{"key"'"#;
    let expected = shell(
        &laptop,
        &format!(
            "cp -a data/backups/replaced-* replaced
            {{ nico server backup - --data data; cat data/backups/daily-*; nico server backup - --data replaced; }} | {objects}"
        ),
    )?;
    // With a port that is taken, the server exits right after the encryption.
    let taken = TcpListener::bind("127.0.0.1:0")?;
    let steps = [("first", ""), ("second", "--age-key-file first")]
        .into_iter()
        .take(steps);
    for (key, old) in steps {
        let start = format!(
            "server --listen {} --age-key-file {key} {old}",
            taken.local_addr()?
        );
        let kills = kill_at_each(&laptop, calls, &start, || {
            // An earlier release must never find encrypted objects under a format that it accepts.
            shell(
                &laptop,
                "grep -qx 3 data/format || test -e data/objects/objects.redb -a ! -e data/objects/key.age",
            )?;
            laptop.expect(&start, 1, "cannot listen")?;
            ensure!(plaintext(&laptop)?.is_empty(), "{}", plaintext(&laptop)?);
            let script = format!(
                "{{ nico server backup - --data data --age-key-file {key} | age -d -i {key}
                for file in data/backups/*.age; do age -d -i {key} $file; done; }} | {objects}"
            );
            ensure!(
                shell(&laptop, &script)? == expected,
                "the objects have changed"
            );
            Ok(())
        })?;
        ensure!(kills >= 12, "{kills}");
    }
    Ok(())
}

#[test]
fn format_2_is_encrypted_whole_wherever_that_is_killed() -> Result<()> {
    kill_while_encrypting("?rename ?renameat renameat2", 1)
}

#[test]
#[ignore = "takes minutes; run by ./scripts/test --long"]
fn encrypting_and_changing_the_key_survive_a_kill_at_every_write() -> Result<()> {
    kill_while_encrypting(&format!("{WRITES} ?unlink unlinkat ?rmdir"), 2)
}
