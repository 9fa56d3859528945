//! The client for charts against the registry of the sandbox, and both against the real programs.

mod real;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use nico_chart_registry::{Client, Error, Options, Source};
use nico_simulated_registry as registry;
use nico_simulated_registry::{Fault, Registry, TestChart};
use tempfile::TempDir;

/// `me:hunter2` in Base64.
const LOGIN: &str = "bWU6aHVudGVyMg==";

fn web(version: &str) -> TestChart {
    TestChart::new("web", version).values(&format!("of: '{version}'\n"))
}

fn password() -> Option<(String, String)> {
    Some(("me".to_owned(), "hunter2".to_owned()))
}

/// A registry with `web` 1.0.0.
async fn registry(options: registry::Options) -> Registry {
    let registry = Registry::start_with(options).await.expect("it listens");
    registry.push(&web("1.0.0"));
    registry
}

/// Options that know nothing of the environment of the test.
fn options(variables: &[(&str, &str)]) -> Options {
    let owned = variables.iter().map(|it| (it.0.into(), it.1.into()));
    Options {
        environment: owned.collect(),
        ..Options::default()
    }
}

fn client() -> Client {
    Client::new(options(&[]))
}

fn client_of(home: &TempDir) -> Client {
    let home = home.path().to_string_lossy();
    Client::new(options(&[("HOME", &home), ("PATH", &home)]))
}

fn write(folder: &Path, path: &str, content: impl AsRef<[u8]>) {
    let path = folder.join(path);
    fs::create_dir_all(path.parent().expect("it is below")).expect("a folder is made");
    fs::write(path, content).expect("a file is written");
}

fn oci(registry: &Registry, chart: &str) -> Source {
    Source::Oci {
        url: registry.oci_url(chart),
        insecure: true,
    }
}

fn repository(url: &str, chart: &str) -> Source {
    Source::Repository {
        url: url.to_owned(),
        chart: chart.to_owned(),
    }
}

fn both(registry: &Registry, chart: &str) -> [Source; 2] {
    let url = registry.repository_url();
    [oci(registry, chart), repository(&url, chart)]
}

async fn versions(client: &Client, source: &Source) -> Vec<String> {
    let listed = client.versions(source).await.expect("there are versions");
    listed.iter().map(|it| it.version.to_string()).collect()
}

/// The message for `web` 1.0.0 that cannot be had.
async fn failure(client: &Client, source: &Source) -> String {
    let error = client.chart(source, "1.0.0").await.expect_err("it fails");
    let all = format!("{error} {error:?} {source:?} {client:?}");
    assert!(!all.contains("hunter") && !all.contains(LOGIN), "{all}");
    error.to_string()
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text:?}");
}

fn count(registry: &Registry, part_of_path: &str) -> usize {
    let requests = registry.requests().into_iter();
    requests.filter(|it| it.path.contains(part_of_path)).count()
}

#[tokio::test]
async fn versions_and_charts_come_through_tokens_pages_and_redirects() {
    let registry = registry(registry::Options {
        token: true,
        page_size: Some(2),
        redirect_blobs: true,
        password: None,
    })
    .await;
    for version in ["1.9.0", "v1.10.0", "2.0.0-rc.1"] {
        registry.push(&web(version));
    }
    let digest = registry.push(&web("1.2.0+up3").field("deprecated", "true"));
    registry.tag("web", &digest, "latest");
    let client = client();
    for source in both(&registry, "web") {
        let expected = ["2.0.0-rc.1", "v1.10.0", "1.9.0", "1.2.0+up3", "1.0.0"];
        assert_eq!(versions(&client, &source).await, expected);
        let chart = client.chart(&source, "1.2.0+up3").await.unwrap();
        assert_eq!(chart.values["of"], "1.2.0+up3");
        assert!(chart.deprecated);
        let error = client.chart(&source, "3.0.0").await.unwrap_err();
        assert!(matches!(error, Error::NoSuchVersion { .. }), "{error}");
    }
    assert_eq!(count(&registry, "/token"), 1);

    registry.expire_tokens();
    for reference in ["latest", &digest, &format!("1.0.0@{digest}")] {
        let chart = client.chart(&oci(&registry, "web"), reference).await;
        assert_eq!(chart.unwrap().digest.as_ref(), Some(&digest));
    }
    for source in both(&registry, "other") {
        assert_has(&failure(&client, &source).await, "cannot find the chart ");
    }
    assert_eq!(count(&registry, "index.yaml"), 1);
}

#[tokio::test]
async fn an_index_is_fetched_once_for_charts_that_are_asked_for_together() {
    let registry = registry(registry::Options::default()).await;
    registry.push(&TestChart::new("db", "1.0.0").field("deprecated", "true"));
    let (client, url) = (client(), registry.repository_url());
    let sources = [repository(&url, "web"), repository(&(url + "/"), "db")];
    let (web, db) = tokio::join!(client.versions(&sources[0]), client.versions(&sources[1]));
    assert!(!web.unwrap()[0].deprecated && db.unwrap()[0].deprecated);
    assert_eq!(registry.requests().len(), 1);
}

#[tokio::test]
async fn a_failure_says_what_is_wrong_with_the_registry() {
    let registry = registry(registry::Options::default()).await;
    for (part, fault, expected) in [
        (
            "",
            Fault::Status(503),
            "responded with 503 Service Unavailable",
        ),
        ("", Fault::Status(401), "denied access (401): if the name"),
        ("", Fault::Status(403), "log in with `helm re"),
        ("", Fault::Status(429), "(429); try again in 30 s"),
        ("", Fault::Garbage, "it is an HTML page"),
        ("", Fault::Cut, "was truncated after"),
        ("", Fault::WrongDigest, "has the wrong digest"),
        ("", Fault::EndlessRedirects, "redirects too many times"),
        (".tgz", Fault::Status(404), "responded with 404"),
    ] {
        registry.mend();
        registry.fail_at(part, fault);
        registry.fail_at("/blobs/", fault);
        for source in both(&registry, "web") {
            assert_has(&failure(&client(), &source).await, expected);
        }
    }

    registry.fail(Fault::EndlessPages);
    let error = client().versions(&oci(&registry, "web")).await.unwrap_err();
    assert_has(&error.to_string(), "has too many pages");
    registry.push_image("image", "1.0.0");
    let found = failure(&client(), &oci(&registry, "image")).await;
    assert_has(&found, "is not a chart but a container image");

    let with_tls = registry.repository_url().replace("http", "https");
    let found = failure(&client(), &repository(&with_tls, "web")).await;
    assert_has(&found, "the server seems to speak plain HTTP");

    // The port is ours, and nobody listens on it.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("http://me:hunter2@{}", closed.local_addr().unwrap());
    let found = failure(&client(), &repository(&url, "web")).await;
    assert_has(&found, "is unreachable: Connection refused");
}

#[tokio::test]
async fn the_timeout_holds_for_a_silent_registry_and_for_one_that_trickles() {
    let registry = registry(registry::Options::default()).await;
    registry.fail_at("/v2/", Fault::Slow);
    registry.fail_at("/repository/", Fault::Trickle);
    let client = Client::new(Options {
        timeout: Duration::from_secs(2),
        ..options(&[])
    });
    let [oci, classic] = both(&registry, "web");
    let found = tokio::join!(failure(&client, &oci), failure(&client, &classic));
    assert_has(&found.0, "timed out: no response within 2s");
    assert_has(&found.1, "bytes of the response within 2s");
}

#[tokio::test]
async fn logins_of_helm_and_docker_open_their_own_registry_only() {
    for token in [false, true] {
        let habits = registry::Options {
            token,
            password: password(),
            redirect_blobs: true,
            page_size: None,
        };
        let (ours, other) = (registry(habits.clone()).await, registry(habits).await);
        let (host, url) = (ours.host(), ours.repository_url());
        for file in [".docker/config.json", ".config/helm/registry/config.json"] {
            let home = TempDir::new().unwrap();
            let found = failure(&client_of(&home), &oci(&ours, "web")).await;
            assert_has(
                &found,
                &format!("`helm registry login {host} --plain-http`"),
            );

            let config = format!(r#"{{"auths": {{"{host}": {{"auth": "{LOGIN}"}}}}}}"#);
            write(home.path(), file, config.replace("Mg==", "Mw=="));
            let found = failure(&client_of(&home), &oci(&ours, "web")).await;
            assert_has(&found, &format!("{file} were rejected"));

            write(home.path(), file, format!("\u{feff}{config}"));
            let list =
                format!("repositories: [{{url: '{url}/', username: me, password: hunter2}}]");
            write(home.path(), ".config/helm/repositories.yaml", list);
            let client = client_of(&home);
            // The store of blobs would refuse a request with credentials.
            for source in both(&ours, "web") {
                client.chart(&source, "1.0.0").await.unwrap();
            }
            for source in both(&other, "web") {
                assert_has(&failure(&client, &source).await, "denied access (401)");
            }
        }
        assert!(other.requests().iter().all(|it| it.authorization.is_none()));
        let in_url = repository(&url.replace("//", "//me:hunter%32@"), "web");
        assert_eq!(versions(&client(), &in_url).await, ["1.0.0"]);
    }
}

#[tokio::test]
async fn a_credential_helper_is_asked_and_a_bad_login_does_not_close_public_charts() {
    let mut habits = registry::Options {
        token: true,
        ..registry::Options::default()
    };
    let public = registry(habits.clone()).await;
    habits.password = password();
    let private = registry(habits).await;
    let home = TempDir::new().unwrap();
    let answer = r#"{"Username": "me", "Secret": "hunter2"}"#;
    let script = format!(
        "#!/bin/sh\nread -r host\ncase \"$1 $host\" in 'get 127.0.0.1:'*) echo '{answer}';; esac\n"
    );
    write(home.path(), "docker-credential-ring", script);
    let helper = home.path().join("docker-credential-ring");
    fs::set_permissions(helper, fs::Permissions::from_mode(0o755)).unwrap();

    let refresh = format!(
        r#"{{"auths": {{"{}": {{"identitytoken": "hunter2"}}}}}}"#,
        private.host()
    );
    for (config, expected) in [
        (refresh.as_str(), None),
        (
            &refresh.replace("hunter2", "hunter3"),
            Some("were rejected"),
        ),
        (r#"{"credsStore": "ring"}"#, None),
        (
            r#"{"credsStore": "x"}"#,
            Some("credential-x cannot be started"),
        ),
        (
            r#"{"auths": hunter2"#,
            Some("config.json has a syntax error"),
        ),
    ] {
        write(home.path(), ".docker/config.json", config);
        let (client, source) = (client_of(&home), oci(&private, "web"));
        match expected {
            None => assert_eq!(versions(&client, &source).await, ["1.0.0"]),
            Some(expected) => assert_has(&failure(&client, &source).await, expected),
        }
        assert_eq!(versions(&client, &oci(&public, "web")).await, ["1.0.0"]);
    }
}

#[tokio::test]
async fn behind_a_proxy_credentials_do_not_go_to_the_token_service_of_another_host() {
    let registry = registry(registry::Options {
        token: true,
        password: password(),
        ..registry::Options::default()
    })
    .await;
    let home = TempDir::new().unwrap();
    let config = format!(r#"{{"auths": {{"charts.test": {{"auth": "{LOGIN}"}}}}}}"#);
    write(home.path(), "config.json", config);
    // The registry answers for any host, so it can be its own proxy.
    let client = Client::new(options(&[
        ("DOCKER_CONFIG", home.path().to_str().unwrap()),
        ("HTTP_PROXY", &registry.host()),
    ]));
    let source = Source::Oci {
        url: "oci://charts.test/charts/web".to_owned(),
        insecure: true,
    };
    assert_has(
        &failure(&client, &source).await,
        "they are not meant for that host",
    );
    let requests = registry.requests();
    assert!(requests.len() == 2 && requests.iter().all(|it| it.authorization.is_none()));
}

#[tokio::test]
async fn a_folder_has_archives_and_unpacked_charts() {
    let folder = TempDir::new().unwrap();
    for chart in [
        web("v1.0.0"),
        web("1.1.0"),
        TestChart::new("web-2", "5.0.0"),
    ] {
        write(folder.path(), &chart.file_name(), chart.archive());
    }
    write(folder.path(), "web-0.9.0.tgz", "");
    write(folder.path(), "a/b/Chart.yaml", "name: web\nversion: 2.0.0");
    write(folder.path(), "a/b/values.yaml", "of: folder");
    let source = |chart: &str| Source::Folder {
        path: folder.path().to_owned(),
        chart: chart.to_owned(),
    };
    let (client, web) = (client(), source("web"));
    let expected = ["2.0.0", "1.1.0", "v1.0.0", "0.9.0"];
    assert_eq!(versions(&client, &web).await, expected);
    for (version, of) in [("1.0.0", "v1.0.0"), ("2.0.0", "folder")] {
        assert_eq!(client.chart(&web, version).await.unwrap().values["of"], of);
    }
    let error = client.chart(&web, "0.9.0").await.unwrap_err();
    assert_has(&error.to_string(), "web-0.9.0.tgz is not a chart");
    assert_has(
        &failure(&client, &source("db")).await,
        "cannot find the chart db in ",
    );
}
