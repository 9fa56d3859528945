//! The real `helm` against the sandbox's registry, and the client against `helm` and `docker-registry`.

use std::process::Stdio;

use nico_chart_registry::Chart;
use nico_versions::{Constraint, Version};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use super::*;

/// `me:hunter2` for bcrypt.
const HTPASSWD: &str = "me:$2y$04$abcdefghijklmnopqrstuuV3duMsC0HpUex6N9qapiuOHHWkwRXVm";

/// `helm` with a home of its own, which is also its working directory.
struct Helm(TempDir);

impl Helm {
    async fn find() -> Option<Self> {
        let helm = Self(TempDir::new().expect("a folder is made"));
        if helm.command("version").output().await.is_err() {
            nico_requirements::skip("there is no helm on the PATH");
            return None;
        }
        Some(helm)
    }

    fn home(&self) -> &Path {
        self.0.path()
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new("helm");
        command
            .args(words.split(' '))
            .current_dir(self.home())
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.home());
        command
    }

    /// All that it prints.
    async fn run(&self, words: &str) -> String {
        let output = self.command(words).output().await.expect("helm runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "helm {words}: {text}");
        text
    }
}

#[tokio::test]
async fn helm_pulls_from_the_sandbox_and_its_logins_and_files_serve_the_client() {
    let Some(helm) = Helm::find().await else {
        return;
    };
    let registry = registry(registry::Options {
        token: true,
        password: password(),
        page_size: Some(1),
        redirect_blobs: true,
    })
    .await;
    let newest = web("1.2.0+up3").subchart(&TestChart::new("db", "2.0.0"));
    let digest = registry.push(&newest);
    let (url, classic) = (registry.oci_url("web"), registry.repository_url());
    let mut anonymous = helm.command(&format!("show chart {url} --plain-http"));
    assert!(!anonymous.output().await.unwrap().status.success());

    let (host, login) = (registry.host(), "--username me --password hunter2");
    for words in [
        format!("registry login {host} --plain-http {login}"),
        format!("repo add ours {classic} {login}"),
        format!("pull {url}@{digest} --plain-http"),
        "pull ours/web --version 1.0.0".to_owned(),
    ] {
        helm.run(&words).await;
    }
    for chart in [&format!("{url} --plain-http"), "ours/web"] {
        let values = helm
            .run(&format!("show values {chart} --version 1.x"))
            .await;
        assert_has(&values, "of: '1.2.0+up3'");
    }

    let client = client_of(&helm.0);
    let folder = Source::Folder {
        path: helm.home().to_owned(),
        chart: "web".to_owned(),
    };
    for source in both(&registry, "web").iter().chain([&folder]) {
        let chart = client.chart(source, "1.0.0").await.unwrap();
        assert_eq!(chart.archive, web("1.0.0").archive());
    }
    let by_digest = client.chart(&folder, &digest).await.unwrap();
    assert_eq!(by_digest.archive, newest.archive());
}

#[tokio::test]
async fn the_client_reads_an_index_of_helm_and_helm_an_archive_of_the_client() {
    let Some(helm) = Helm::find().await else {
        return;
    };
    helm.run("create web").await;
    helm.run("package web --destination site/below").await;
    let unpacked = Chart::from_folder(&helm.home().join("web")).unwrap();
    write(helm.home(), "ours.tgz", &unpacked.archive);
    let rendered = helm.run("template a web").await;
    assert_eq!(helm.run("template a ours.tgz").await, rendered);

    let site = helm.home().join("site");
    let serve = async move |uri: http::Uri| fs::read(site.join(&uri.path()[1..])).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let source = repository(&format!("http://{}", listener.local_addr().unwrap()), "web");
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(serve)).into_future());
    for words in ["repo index site", "repo index site --json"] {
        helm.run(words).await;
        assert_eq!(versions(&client(), &source).await, ["0.1.0"]);
        let chart = client().chart(&source, "0.1.0").await.unwrap();
        assert_eq!(chart.values["service"]["port"], 80);
        assert_eq!(chart.values, unpacked.values);
    }
}

#[tokio::test]
async fn values_are_those_that_helm_reads() {
    let Some(helm) = Helm::find().await else {
        return;
    };
    let values = "\
booleans: [yes, No, on, OFF, y, n, 'yes']
numbers: [0644, 0o17, 0x1f, 1_000, +1, .5, '1', 1.2.3, 12:30, 100m]
others: [~, null, '', 2026-01-01, !!str 1, =]
keys: {80: a, 1.5: b, true: c}
base: &base {a: 1, b: 2}
merged: {<<: *base, b: 3}
twice: 1
twice: 2
loose: [
a,
]#comment
quoted: 'a
b'
text: >-
  a
  b
---
base: {c: 4}
";
    let chart = TestChart::new("web", "1.0.0").values(values);
    let chart = chart.file("templates/a.yaml", "values: {{ toJson .Values }}");
    write(helm.home(), "web.tgz", chart.archive());
    let rendered = helm.run("template a web.tgz").await;
    let theirs = rendered.lines().find_map(|it| it.strip_prefix("values: "));
    let theirs: Value = serde_json::from_str(theirs.unwrap()).unwrap();
    assert_eq!(Chart::from_archive(chart.archive()).unwrap().values, theirs);
}

#[tokio::test]
async fn a_range_has_the_same_versions_as_in_helm() {
    let Some(helm) = Helm::find().await else {
        return;
    };
    let registry = Registry::start().await.unwrap();
    let all = "0.0.0 0.0.3 0.0.4 0.1.0 0.2.3 0.3.0 1.0.0-0 1.0.0 v1.1 1.2.0-rc.1 1.2.0 1.2.3+a \
               1.2.4-rc.1 1.2.9 1.3.0 1.4.9 2.0.0-rc.1 2.0.0 2024.01.5";
    for version in all.split(' ') {
        registry.push(&web(version));
    }
    let url = registry.repository_url();
    helm.run(&format!("repo add ours {url}")).await;
    let ranges = "*;1.x;=v1.2;1.2.3;>=1.2.0-0;>= 1.0.0-0, <2;>1.2;>1 || <=0.2;<=1;~1;~>1.2.3;\
                  ~0.0.0;^1.2.3-0;^0.2.3;^0.0.3;^0.0;^0;^*;1.2 - 1.4;!=1.x;!=1.2.x >=1.0.0-0;\
                  !=1.2.3;1.x.3;>=1<2;1 ||;V1";
    for range in ranges.split(';') {
        let mut search = helm.command("search repo ours/web --versions --output json --version");
        let output = search.arg(range).output().await.unwrap();
        let theirs = output.status.success().then(|| {
            let found: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
            let is_found = |version: &&str| found.iter().any(|it| it["version"] == *version);
            Vec::from_iter(all.split(' ').filter(is_found))
        });
        let ours = Constraint::parse(range).ok().map(|constraint| {
            let is_in = |version: &&str| constraint.matches(&Version::parse(version).unwrap());
            Vec::from_iter(all.split(' ').filter(is_in))
        });
        assert_eq!(ours, theirs, "{range}");
    }
}

/// A proxy that leads one `CONNECT` after the other to this server. Gives its own address.
async fn tunnel_to(server: String) -> std::io::Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let (mut socket, mut head) = (BufReader::new(socket), String::new());
            while socket.read_line(&mut head).await? > "\r\n".len() {}
            assert_has(&head, "CONNECT registry.test:443 ");
            socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            let _ = copy_bidirectional(&mut socket, &mut TcpStream::connect(&server).await?).await;
        }
        std::io::Result::Ok(())
    });
    Ok(address)
}

#[tokio::test]
async fn the_client_reads_what_helm_pushed_to_a_real_registry_with_tls_and_a_password() {
    let Some(helm) = Helm::find().await else {
        return;
    };
    let names = ["127.0.0.1", "registry.test"].map(String::from);
    let made = rcgen::generate_simple_self_signed(names).unwrap();
    write(helm.home(), "tls.crt", made.cert.pem());
    write(helm.home(), "tls.key", made.signing_key.serialize_pem());
    write(helm.home(), "htpasswd", HTPASSWD);
    let config = "version: 0.1\nlog: {level: info}\nstorage: {inmemory: {}}\n\
                  auth: {htpasswd: {realm: test, path: htpasswd}}\n\
                  http: {addr: '127.0.0.1:0', tls: {certificate: tls.crt, key: tls.key}}\n";
    write(helm.home(), "registry.yaml", config);
    let log = helm.home().join("registry.log");
    let started = Command::new("docker-registry")
        .args(["serve", "registry.yaml"])
        .current_dir(helm.home())
        .stdout(Stdio::null())
        .stderr(fs::File::create(&log).unwrap())
        .kill_on_drop(true)
        .spawn();
    let Ok(_server) = started else {
        return nico_requirements::skip("there is no docker-registry on the PATH");
    };
    let host = nico_testbed::eventually(
        Duration::from_secs(60),
        "the registry listens",
        async || {
            let log = fs::read_to_string(&log).unwrap();
            let rest = log.split_once("listening on ").map(|it| it.1);
            let host = rest.and_then(|rest| Some(rest.split_once(',')?.0.to_owned()));
            host.ok_or(log)
        },
    )
    .await;

    let chart = web("1.2.0+up3");
    write(helm.home(), "web.tgz", chart.archive());
    let login = format!("registry login {host} -u me -p hunter2 --ca-file tls.crt");
    helm.run(&login).await;
    let push = format!("push web.tgz oci://{host}/a/b --ca-file tls.crt");
    let pushed = helm.run(&push).await;

    let source = |host: &str, name: &str| Source::Oci {
        url: format!("oci://{host}/a/b/{name}"),
        insecure: false,
    };
    let found = failure(&client_of(&helm.0), &source(&host, "web")).await;
    assert_has(&found, "from an unknown authority");
    let (home, web) = (helm.home().to_str().unwrap(), source(&host, "web"));
    let certificate = format!("{home}/tls.crt");
    let trust = ("SSL_CERT_FILE", certificate.as_str());
    let proxy = tunnel_to(host.clone()).await.unwrap();
    let far = Client::new(options(&[trust, ("HTTPS_PROXY", &proxy)]));
    let found = failure(&far, &source("registry.test", "web")).await;
    assert_has(&found, "log in with `helm registry login registry.test`");

    let client = Client::new(options(&[trust, ("HOME", home)]));
    assert_eq!(versions(&client, &web).await, ["1.2.0+up3"]);
    let pulled = client.chart(&web, "1.2.0+up3").await.unwrap();
    assert_eq!(pulled.archive, chart.archive());
    assert_has(&pushed, &pulled.digest.unwrap());
    assert_has(&failure(&client, &web).await, "cannot find version 1.0.0");
    let other = source(&host, "other");
    assert_has(&failure(&client, &other).await, "cannot find the chart");
}
