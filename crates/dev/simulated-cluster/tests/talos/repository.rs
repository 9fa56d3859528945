//! The files that a sandbox writes.

use nico_simulated_cluster::talos::{Cluster, Options, RepositoryError, StartError};

fn small() -> Options {
    Options {
        maintenance: true,
        ..Options::new("1.13", 1, 0)
    }
}

#[tokio::test]
async fn a_sandbox_replaces_its_own_files_and_no_others() {
    let folder = tempfile::tempdir().unwrap();
    let refusal = async || match Cluster::start(folder.path(), small()).await {
        Err(StartError::Repository(error)) => error,
        other => panic!("{:?}", other.err()),
    };
    let foreign = folder.path().join("age.key");
    std::fs::write(&foreign, "mine").unwrap();
    assert!(matches!(refusal().await, RepositoryError::Foreign(path) if path == foreign));
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    std::fs::remove_file(foreign).unwrap();

    let first = Cluster::start(folder.path(), small()).await.unwrap();
    assert!(matches!(refusal().await, RepositoryError::InUse(_)));
    drop(first);
    let second = Cluster::start(folder.path(), small()).await.unwrap();
    second.want(Some("1.14.1"), None).unwrap();
    drop(second);
    assert!(
        matches!(refusal().await, RepositoryError::Foreign(path) if path.ends_with("talenv.yaml"))
    );
}

#[tokio::test]
async fn options_that_describe_no_cluster_are_refused_before_anything_is_written() {
    let folder = tempfile::tempdir().unwrap();
    type Change = fn(&mut Options);
    let changes: [(Change, &str); 4] = [
        (|it| it.version = "1.9".into(), "not simulated"),
        (|it| it.kubernetes = Some("1.37.0".into()), "too new"),
        (|it| it.control_planes = 0, "1 to 9 control plane nodes"),
        (|it| it.schematic = "613e".into(), "64 hexadecimal digits"),
    ];
    for (change, cause) in changes {
        let mut options = small();
        change(&mut options);
        let error = Cluster::start(folder.path(), options).await.err().unwrap();
        assert!(error.to_string().contains(cause), "{error}");
    }
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
}
