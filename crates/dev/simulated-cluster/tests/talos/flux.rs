//! The stand-in for Flux and the workloads below it, with the real programs.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nico_apiserver::Server;
use nico_requirements::skip;
use nico_simulated_cluster::flux::{Flux, Options, missing_programs};
use serde_json::Value;

use crate::kubernetes::{connect, get};

const INSTANCE: &str = "
instance:
  components: [source-controller, kustomize-controller, helm-controller]
  sync: {url: 'URL', ref: refs/heads/main, path: root, pullSecret: login}
  kustomize:
    patches:
      - target: {kind: Kustomization}
        patch: '- {op: add, path: /spec/decryption, value: {provider: sops}}'
      - target: {name: kustomize-controller, kind: Deployment}
        patch: '- {op: add, path: /spec/template/spec/containers/0/args/-, value: --sops-age-secret=age}'
";

/// Name, further settings, the only object in its folder, and the message that it must end with.
const KUSTOMIZATIONS: [[&str; 4]; 8] = [
    ["lost", "path: nowhere", "", "kustomization path not found"],
    [
        "late",
        "dependsOn: [{name: lost}]",
        "",
        "dependency 'flux-system/lost' is not ready",
    ],
    [
        "homeless",
        "",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: none}}",
        "namespaces \"none\" not found",
    ],
    [
        "unknown",
        "",
        "{apiVersion: a.example/v1, kind: A, metadata: {name: a}}",
        "no matches for kind \"A\"",
    ],
    [
        "remote",
        "components: ['git@host.invalid:base']",
        "",
        "no such file or directory",
    ],
    ["sealed", "", SECRET, "is SOPS encrypted"],
    [
        "keyless",
        "decryption: {provider: sops, secretRef: {name: login}}",
        SECRET,
        "cannot get sops data key",
    ],
    [
        "release",
        "wait: true\n  postBuild: {substituteFrom: [{kind: Secret, name: settings}]}",
        "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: flux-operator, namespace: flux-system}
spec:
  interval: 1h
  chartRef: {kind: OCIRepository, name: '${CHART}'}",
        "Applied revision: refs/heads/main@sha1:",
    ],
];

const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: settings, namespace: flux-system}, \
    stringData: {CHART: operator}}";

fn run(folder: &Path, line: &str) -> Result<String, String> {
    let mut words = line.split(' ');
    let output = Command::new(words.next().unwrap())
        .args(words)
        .current_dir(folder)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .env("HOME", folder)
        .env("KUBECONFIG", folder.join("kubeconfig"))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    match output.status.success() {
        true => Ok(String::from_utf8(output.stdout).unwrap()),
        false => Err(String::from_utf8(output.stderr).unwrap()),
    }
}

/// Waits until the message of the first condition of an object has a part.
async fn says(client: &kube::Client, collection: &str, name: &str, part: &str) {
    let end = Instant::now() + Duration::from_secs(60);
    let path = format!("/apis/{collection}?fieldSelector=metadata.name%3D{name}");
    loop {
        let request = http::Request::get(&path).body(Vec::new()).unwrap();
        let list: Value = client.request(request).await.unwrap_or_default();
        let message = &list["items"][0]["status"]["conditions"][0]["message"];
        if message.as_str().is_some_and(|it| it.contains(part)) {
            return;
        }
        assert!(Instant::now() < end, "{name} says {message}, not {part:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn create_secret(client: &kube::Client, name: &str, data: Value) {
    let secret = serde_json::json!({"metadata": {"name": name}, "stringData": data});
    let request = http::Request::post("/api/v1/namespaces/flux-system/secrets");
    let request = request.header("content-type", "application/json");
    let request = request.body(secret.to_string().into_bytes()).unwrap();
    client.request::<Value>(request).await.unwrap();
}

fn write_repository(folder: &Path, recipient: &str, mirror: &str) {
    let write = |path: &str, content: &str| {
        let path = folder.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    };
    write("plain.yaml", SECRET);
    let encrypt =
        format!("sops --encrypt --age {recipient} --encrypted-regex stringData plain.yaml");
    let sealed = run(folder, &encrypt).unwrap();
    write("root/secret.yaml", &sealed);
    write(
        "root/source.yaml",
        &format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\n\
         metadata: {{name: operator, namespace: flux-system}}\n\
         spec: {{interval: 1h, url: '{mirror}/flux-operator', insecure: true, ref: {{tag: 1.0.0}}}}"
        ),
    );
    for [name, settings, object, _] in KUSTOMIZATIONS {
        let path = if settings.starts_with("path") {
            String::new()
        } else {
            format!("path: {name}")
        };
        write(
            &format!("root/{name}.yaml"),
            &format!(
                "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: flux-system}}\nspec:\n  interval: 1h\n  prune: true\n  \
             sourceRef: {{kind: GitRepository, name: flux-system}}\n  {path}\n  {settings}"
            ),
        );
        write(
            &format!("{name}/object.yaml"),
            if object == SECRET { &sealed } else { object },
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn flux_refuses_what_the_real_one_does_and_adopts_a_release() {
    if !missing_programs().is_empty() {
        return skip(&format!("not installed: {:?}", missing_programs()));
    }
    let server = Server::builder().start().await.unwrap();
    let client = connect(server.kubeconfig()).await;
    let charts = ["flux-operator", "flux-instance"].map(|it| (it.to_owned(), "1.0.0".to_owned()));
    let options = Options {
        token: Some("token".to_owned()),
        workloads: true,
        charts: charts.into(),
    };
    let flux = Flux::start(server.kubeconfig(), options).await.unwrap();
    let (folder, mirror, url) = (tempfile::tempdir().unwrap(), flux.mirror(), flux.git_url());
    let folder = folder.path();
    std::fs::write(folder.join("kubeconfig"), server.kubeconfig()).unwrap();
    std::fs::write(folder.join("values.yaml"), INSTANCE.replace("URL", url)).unwrap();
    let install = |chart: &str, more: &str| {
        let options = "--version 1.0.0 --plain-http --create-namespace --namespace flux-system";
        run(
            folder,
            &format!("helm install {chart} {mirror}/{chart} {options} {more}"),
        )
    };
    let refusal = install("flux-instance", "-f values.yaml").unwrap_err();
    assert!(
        refusal.contains("no matches for kind \"FluxInstance\""),
        "{refusal}"
    );
    install("flux-operator", "--wait --server-side=false").unwrap();
    install("flux-instance", "-f values.yaml").unwrap();

    let sources = "source.toolkit.fluxcd.io/v1/gitrepositories";
    says(
        &client,
        sources,
        "flux-system",
        "failed to get secret 'flux-system/login'",
    )
    .await;
    let key = age::pq::Identity::generate();
    let identity = age::secrecy::ExposeSecret::expose_secret(&key.to_string()).to_owned();
    create_secret(&client, "age", serde_json::json!({"a.agekey": identity})).await;
    create_secret(
        &client,
        "login",
        serde_json::json!({"username": "git", "password": "token"}),
    )
    .await;
    write_repository(folder, &key.to_public().to_string(), &mirror);
    let push = format!("push {} main", url.replace("://", "://git:token@"));
    for line in [
        "init -b main",
        "add */*.yaml",
        "-c user.name=a -c user.email=a@example.com commit -m a",
        &push,
    ] {
        run(folder, &format!("git {line}")).unwrap();
    }
    for [name, .., part] in KUSTOMIZATIONS {
        says(
            &client,
            "kustomize.toolkit.fluxcd.io/v1/kustomizations",
            name,
            part,
        )
        .await;
    }
    let adopted = "upgrade succeeded for release flux-system/flux-operator.v2 with chart flux-operator@1.0.0+";
    let shown = run(folder, "flux get all -A").unwrap();
    assert!(shown.contains(adopted), "{shown}");
    let secret = get(&client, "/api/v1/namespaces/flux-system/secrets/settings").await;
    assert_eq!(
        secret["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/name"],
        "flux-system"
    );
}
