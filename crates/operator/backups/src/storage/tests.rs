//! Tests on a file system that fills up, and against SeaweedFS. Each runs in namespaces of its own.

use std::process::{Child, Command};

use nico_api::references::LocalReference;

use super::*;

const MIB: u64 = 1 << 20;

/// Names the test's directory in the process that has the namespaces.
const DIRECTORY: &str = "NICO_TEST_DIRECTORY";

/// Returns the directory if this process has its own namespaces. Otherwise runs the test in one that has, after
/// `setup`. Every process that the test starts ends with it.
fn isolated(setup: &str) -> Option<PathBuf> {
    if let Some(directory) = std::env::var_os(DIRECTORY) {
        return Some(directory.into());
    }
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args([
            "--map-root-user",
            "--mount",
            "--net",
            "--pid",
            "--kill-child",
        ]);
        command
    };
    if !unshare().arg("true").status().is_ok_and(|it| it.success()) {
        nico_requirements::skip("user namespaces are not available");
        return None;
    }
    let (directory, thread) = (tempfile::tempdir().unwrap(), std::thread::current());
    let script = format!(
        "{setup} && \"$0\" --exact --nocapture {}",
        thread.name().unwrap()
    );
    let mut test = unshare();
    test.args(["sh", "-c", &script])
        .arg(std::env::current_exe().unwrap());
    for proxy in ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"] {
        test.env_remove(proxy);
    }
    let output = test.env(DIRECTORY, directory.path()).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(
        output.status.success() && text.contains("1 passed"),
        "{text}"
    );
    None
}

async fn store(repository: &Repository, name: &str, size: u64) -> Result<u64, Error> {
    let written = repository
        .write(name, move |file| {
            io::copy(&mut io::repeat(7).take(size), file)
        })
        .await?;
    let record = Record {
        spec: EtcdBackupSpec::default(),
        status: EtcdBackupStatus::default(),
    };
    repository.put_record(name, &record).await?;
    assert_eq!(repository.record(name).await?, Some(record));
    Ok(written.unwrap().1)
}

async fn size(repository: &Repository, name: &str) -> Result<u64, Error> {
    repository
        .read(name, |file| io::copy(file, &mut io::sink()))
        .await
}

#[tokio::test]
async fn a_full_disk_is_named_and_leaves_the_earlier_backup_and_the_free_space() {
    let Some(directory) = isolated(&format!("mount -t tmpfs -o size=16m full ${DIRECTORY}")) else {
        return;
    };
    let repository = Repository::in_directory(&directory, "default", "home").unwrap();
    store(&repository, "good", 8 * MIB).await.unwrap();
    // The first is written at once, and the second in parts.
    for too_large in [9 * MIB, 40 * MIB] {
        let error = store(&repository, "large", too_large)
            .await
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("/default/home/large.tar.age")
                && error.contains("No space left on device"),
            "{error}"
        );
        assert_eq!(
            repository.names().await.unwrap(),
            ["good".to_owned()].into()
        );
    }
    assert_eq!(size(&repository, "good").await, Ok(8 * MIB));
    store(&repository, "small", 7 * MIB).await.unwrap();
}

#[tokio::test]
async fn a_snapshot_that_fails_halfway_leaves_no_file() {
    let directory = tempfile::tempdir().unwrap();
    let repository = Repository::in_directory(directory.path(), "default", "home").unwrap();
    let fail = |file: &mut dyn Write| {
        io::copy(&mut io::repeat(7).take(12 * MIB), file)
            .and(Err::<(), _>(io::Error::other("cut off")))
    };
    assert!(repository.write("broken", fail).await.unwrap().is_err());
    assert_eq!(
        fs::read_dir(directory.path().join("default/home"))
            .unwrap()
            .count(),
        0
    );
}

fn bucket(key: &str) -> Repository {
    let s3 = S3 {
        bucket: "backups".to_owned(),
        prefix: Some("/etcd/".to_owned()),
        endpoint: Some("http://127.0.0.1:8333/".to_owned()),
        region: None,
        credentials_ref: LocalReference::default(),
    };
    Repository::in_bucket(&s3, ["nico".to_owned(), key.to_owned()], "default", "home").unwrap()
}

/// Starts SeaweedFS, and waits until it stores a file.
async fn start_server(directory: &std::path::Path) -> Child {
    let server = Command::new("unshare")
        .args([
            "--mount",
            "sh",
            "-c",
            include_str!("../../tests/seaweedfs.sh"),
        ])
        .arg(directory)
        .spawn()
        .unwrap();
    let deadline = tokio::time::Instant::now() + Duration::from_mins(2);
    while let Err(error) = store(&bucket("right"), "probe", MIB).await {
        assert!(tokio::time::Instant::now() < deadline, "{error}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    bucket("right").delete("probe").await.unwrap();
    server
}

#[tokio::test]
async fn an_s3_server_that_fails_in_mid_upload_loses_nothing() {
    if nico_requirements::find("weed").is_none() {
        return nico_requirements::skip("SeaweedFS is not installed");
    }
    let Some(directory) = isolated("ip link set lo up") else {
        return;
    };
    let mut server = start_server(&directory).await;
    let repository = bucket("right");
    assert_eq!(store(&repository, "good", 25 * MIB).await, Ok(25 * MIB));
    assert_eq!(
        repository.location("good"),
        "s3://backups/etcd/default/home/good.tar.age"
    );
    let refused = store(&bucket("wrong"), "other", MIB)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains("403 Forbidden: The request signature")
            && !refused.contains("wrong")
            && !refused.contains('<'),
        "{refused}"
    );

    let interrupted = repository.write("interrupted", move |file| {
        io::copy(&mut io::repeat(7).take(35 * MIB), file)?;
        server.kill().and_then(|()| server.wait())?;
        io::copy(&mut io::repeat(7).take(35 * MIB), file)
    });
    let error = interrupted.await.unwrap_err().to_string();
    assert!(
        error.starts_with("cannot write s3://backups/etcd/default/home/interrupted.tar.age: "),
        "{error}"
    );

    let mut server = start_server(&directory).await;
    assert_eq!(
        repository.names().await.unwrap(),
        ["good".to_owned()].into()
    );
    assert_eq!(size(&repository, "good").await, Ok(25 * MIB));
    assert!(
        size(&repository, "interrupted")
            .await
            .unwrap_err()
            .to_string()
            .ends_with("it does not exist")
    );
    server.kill().and_then(|()| server.wait()).unwrap();
}
