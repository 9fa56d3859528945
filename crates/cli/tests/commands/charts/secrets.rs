//! Sources with `secretRef` and `certSecretRef`.

use std::process::{Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use nico_simulated_registry::{Options, Registry};
use nico_sops::{Identity, KeyKind, Rules};
use serde_json::{Value, json};

use super::helm::has_helm;
use super::{NICO, Site, answer, chart};

const NOT_ALLOWED: &str = "the Secret access is only used with --use-secrets";

impl Site {
    /// A site with one app, whose source names the Secret `access` in `field`.
    fn with_reference(url: &str, pin: &str, field: &str) -> Self {
        let site = Self::new();
        site.app("app", url, pin, "{}");
        site.edit_app("{url:", &format!("{{{field}: {{name: access}}, url:"));
        site
    }

    fn edit_app(&self, old: &str, new: &str) {
        let app = String::from_utf8(self.read("git/apps/app.yaml")).expect("UTF-8");
        self.write("git/apps/app.yaml", app.replace(old, new));
    }

    /// Writes the Secret `access`, and returns its text.
    fn secret(&self, data: &Value) -> String {
        let metadata = json!({"name": "access"});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
        let secret = serde_saphyr::to_string(&secret).expect("YAML");
        self.write("git/apps/access.yaml", &secret);
        secret
    }

    /// Encrypts the Secret, and returns the key.
    fn encrypt(&self, secret: &str) -> Identity {
        let (identity, root) = (
            Identity::generate(KeyKind::Classic),
            self.0.path().join("git"),
        );
        let rules = format!(
            "creation_rules: [{{encrypted_regex: ^stringData$, age: {}}}]",
            identity.recipient()
        );
        let rules = Rules::parse(&rules, &root).expect("rules");
        let encrypted = rules.encrypt(&root.join("apps/access.yaml"), secret);
        self.write("git/apps/access.yaml", encrypted.expect("a recipient"));
        identity
    }

    #[track_caller]
    fn expect(&self, arguments: &str, code: i32, words: &str) {
        let (found, text) = self.run(&format!("{arguments} --output json"));
        let has_secret = text.contains("hunter2") || text.contains("BEGIN");
        assert!(
            found == code && text.contains(words) && !has_secret,
            "{found} {text}"
        );
    }

    /// Runs a program with the user's PATH, and without the user's proxies and credentials.
    fn program(&self, program: &str, arguments: &str) -> (i32, String) {
        let mut command = Command::new(program);
        command.args(arguments.split_whitespace()).env_clear();
        command.env("PATH", env::var_os("PATH").unwrap_or_default());
        command.env("HOME", self.0.path());
        command.current_dir(self.0.path());
        answer(command)
    }
}

/// A registry with a password, and for each of its two URLs the data of a Secret that opens it.
async fn private_registry() -> (Registry, [(String, Value); 2]) {
    let options = Options {
        token: true,
        password: Some(("me".to_owned(), "hunter2".to_owned())),
        ..Options::default()
    };
    let registry = Registry::start_with(options).await.expect("a port");
    registry.push(&chart("app", "1.0.0"));
    let login = json!({"username": "me", "password": "hunter2"});
    let config = json!({"auths": {(registry.host()): login}});
    let config = json!({".dockerconfigjson": config.to_string()});
    let sources = [
        (registry.oci_url("app"), config),
        (registry.repository_url(), login),
    ];
    (registry, sources)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_of_a_source_opens_its_registry_only_on_request() {
    let (_registry, sources) = private_registry().await;
    for (url, data) in sources {
        let site = Site::with_reference(&url, "1.0.0", "secretRef");
        site.expect("", 3, "the Secret access is not in the repository");
        let secret = site.secret(&data);
        site.expect("", 3, NOT_ALLOWED);
        site.expect("--use-secrets", 0, "1.0.0");

        let identity = site.encrypt(&secret);
        site.expect("--use-secrets", 3, "the Secret access cannot be decrypted");
        site.write("git/age.key", identity.secret());
        site.expect("", 3, NOT_ALLOWED);
        site.expect("--use-secrets", 0, "1.0.0");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_pulls_with_the_secret_of_a_source_only_on_request() {
    if !has_helm() {
        return;
    }
    let (registry, sources) = private_registry().await;
    for ((url, data), pin) in sources.into_iter().zip(["1.0.0", "1.x"]) {
        let site = Site::with_reference(&url, pin, "secretRef");
        site.write("git/age.key", site.encrypt(&site.secret(&data)).secret());
        let earlier = registry.requests().len();

        let (_, text) = site.program(NICO, "gitops check git --pull");
        assert!(
            text.contains(NOT_ALLOWED) && text.contains("not rendered"),
            "{text}"
        );
        let mut requests = registry.requests().into_iter().skip(earlier);
        let is_basic = |value: String| value.starts_with("Basic");
        assert!(!requests.any(|request| request.authorization.is_some_and(is_basic)));

        let (_, text) = site.program(NICO, "gitops check git --pull --use-secrets");
        let unwanted = ["cannot pull", "not rendered", "hunter2"];
        assert!(!unwanted.iter().any(|it| text.contains(it)), "{text}");

        // The cache has the chart under its exact version.
        site.edit_app("1.x", "1.0.0");
        let (_, text) = site.program(NICO, "gitops check git --helm");
        assert!(!text.contains("not rendered"), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_certificates_of_a_source_open_a_real_registry_with_mutual_tls() {
    if !has_helm() {
        return;
    }
    let [server, client] = ["127.0.0.1", "client.test"].map(|name| {
        let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        (made.cert.pem(), made.signing_key.serialize_pem())
    });
    let home = Site::new();
    for (name, (certificate, key)) in [("server", &server), ("client", &client)] {
        home.write(&format!("{name}.crt"), certificate);
        home.write(&format!("{name}.key"), key);
    }
    home.write(
        "registry.yaml",
        "version: 0.1\nlog: {level: info}\nstorage: {inmemory: {}}\nhttp: {addr: '127.0.0.1:0', \
         tls: {certificate: server.crt, key: server.key, clientcas: [client.crt]}}\n",
    );
    let log = home.0.path().join("registry.log");
    let started = tokio::process::Command::new("docker-registry")
        .args(["serve", "registry.yaml"])
        .current_dir(home.0.path())
        .stdout(Stdio::null())
        .stderr(fs::File::create(&log).unwrap())
        .kill_on_drop(true)
        .spawn();
    let Ok(_registry) = started else {
        return nico_requirements::skip("there is no docker-registry on the PATH");
    };
    let listening = async || {
        let log = fs::read_to_string(&log).unwrap();
        let rest = log.split_once("listening on ").map(|it| it.1);
        let host = rest.and_then(|rest| Some(rest.split_once(',')?.0.to_owned()));
        host.ok_or(log)
    };
    let host =
        nico_testbed::eventually(Duration::from_secs(60), "the registry listens", listening).await;
    home.keep(&chart("app", "1.0.0"));
    let files = "--ca-file server.crt --cert-file client.crt --key-file client.key";
    let push = format!("push charts/app-1.0.0.tgz oci://{host}/a {files}");
    let (code, text) = home.program("helm", &push);
    assert_eq!(code, 0, "{text}");

    let site = Site::with_reference(&format!("oci://{host}/a/app"), "1.0.0", "certSecretRef");
    site.edit_app(" insecure: true,", "");
    let (ca, (certificate, key)) = (&server.0, &client);
    for (data, words) in [
        (json!({"ca.crt": "none"}), "the CA is not a PEM certificate"),
        (json!({"ca.crt": ca, "tls.key": key}), "has only one of"),
        (
            json!({"ca.crt": ca, "tls.crt": certificate, "tls.key": server.1}),
            "has another key",
        ),
        (json!({"ca.crt": ca}), &*host),
    ] {
        site.secret(&data);
        site.expect("--use-secrets", 3, words);
    }
    site.secret(&json!({"ca.crt": ca, "tls.crt": certificate, "tls.key": key}));
    site.expect("", 3, NOT_ALLOWED);
    site.expect("--use-secrets", 0, "1.0.0");
    let (_, text) = site.program(NICO, "gitops check git --pull --use-secrets");
    assert!(
        text.contains("SEC002") && !text.contains("not rendered"),
        "{text}"
    );
}
