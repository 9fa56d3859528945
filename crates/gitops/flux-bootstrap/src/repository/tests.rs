//! Small repositories in each generation of the template, and a real one.

use std::fs;

use nico_sops::{Identity, KeyKind, Rules};
use serde_json::json;

use super::*;
use crate::installation::Release;

const HELMFILE: &str = "bootstrap/helmfile.yaml";
const RELEASE: &str = "kubernetes/apps/net/cni/app/helmrelease.yaml";
const OCI: &str =
    "releases:\n- name: cni\n  namespace: net\n  chart: oci://registry.test/cni\n  version: 1.10\n";

const FILES: [(&str, &str); 7] = [
    (
        "kubernetes/flux/cluster/ks.yaml",
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: apps, namespace: flux-system}\n\
         spec: {path: kubernetes/apps, sourceRef: {kind: GitRepository, name: flux-system}}",
    ),
    (
        "kubernetes/apps/net/kustomization.yaml",
        "namespace: net\nresources: [ks.yaml, namespace.yaml, ../../components/cluster-secrets.sops.yaml]",
    ),
    (
        "kubernetes/apps/net/namespace.yaml",
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: any, labels: {pod-security.kubernetes.io/enforce: privileged}}",
    ),
    (
        "kubernetes/apps/net/ks.yaml",
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: cni}\n\
         spec:\n  path: kubernetes/apps/net/cni/app\n  targetNamespace: net\n  \
         sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}\n  \
         postBuild: {substituteFrom: [{kind: Secret, name: cluster-secrets}]}",
    ),
    (
        RELEASE,
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: cni}\n\
         spec:\n  chartRef: {kind: OCIRepository, name: cni}\n  values: {host: 'a.${DOMAIN}', size: 1}\n",
    ),
    (
        "kubernetes/apps/net/cni/app/ocirepository.yaml",
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\nmetadata: {name: cni}\n\
         spec: {url: 'oci://registry.test/cni', insecure: true, ref: {tag: '1.10'}}",
    ),
    (
        "kubernetes/components/cluster-secrets.sops.yaml",
        "apiVersion: v1\nkind: Secret\nmetadata: {name: cluster-secrets}\nstringData: {DOMAIN: hidden.test}",
    ),
];

/// Reads [`FILES`] and these. With `keys`, the Secrets are encrypted for the first and opened with the second.
fn read_with(
    files: &[(&str, &str)],
    keys: Option<(&Identity, &Keys)>,
) -> Result<Installation, Error> {
    let folder = tempfile::tempdir().unwrap();
    for (path, text) in FILES.iter().chain(files) {
        let mut text = (*text).to_owned();
        let path = folder.path().join(path);
        if let Some((identity, _)) = keys.filter(|_| path.to_string_lossy().contains(".sops.")) {
            let rules = format!(
                "creation_rules: [{{encrypted_regex: ^stringData$, age: {}}}]",
                identity.recipient()
            );
            text = Rules::parse(&rules, folder.path())
                .unwrap()
                .encrypt(&path, &text)
                .unwrap();
        }
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    Installation::of_repository(
        folder.path(),
        keys.map_or(&Keys::default(), |(_, keys)| keys),
    )
}

fn releases(installation: &Installation) -> Vec<&Release> {
    let releases = installation.tasks.iter().filter_map(|task| match task {
        Task::Release(release) => Some(release),
        _ => None,
    });
    releases.collect()
}

#[test]
fn every_generation_gives_the_chart_and_the_values_that_flux_will_have() {
    let app = "kubernetes/apps/%s/%s/app";
    let of_release = ".Release.Namespace .Release.Name";
    let from_yaml = format!(
        "{{{{ (fromYaml (readFile (printf \"../../../{app}/helmrelease.yaml\" {of_release}))).spec.values | toYaml }}}}"
    );
    let by_yq = format!(
        r#"{{{{ exec "yq" (list "select(.kind == \"HelmRelease\").spec.values" (printf "../../../{app}/helmrelease.yaml" {of_release})) }}}}"#
    );
    let source = format!(
        "{{{{- /* a */ -}}}}\n{{{{- $it := printf \"../../{app}/ocirepository.yaml\" {of_release} | readFile | fromYaml -}}}}\n\
         url: {{{{ $it.spec.url }}}}\ntag: '{{{{ $it.spec.ref.tag }}}}'"
    );
    let base = "templates:\n  usual:\n    chart: '{{ (fromYaml (tpl (readFile \"t/source.gotmpl\") .)).url }}'\n    \
                version: '{{ (fromYaml (tpl (readFile \"t/source.gotmpl\") .)).tag }}'\n    values: [t/values.gotmpl]";
    let with_values = format!("{OCI}  values: [t/values.gotmpl]");
    let windows = format!("\u{feff}{}", OCI.replace('\n', "\r\n"));
    let newest = |apps| {
        vec![
            ("bootstrap/helmfile/apps.yaml", apps),
            ("bootstrap/helmfile/base.yaml", base),
            ("bootstrap/helmfile/t/source.gotmpl", &*source),
            ("bootstrap/helmfile/t/values.gotmpl", &*from_yaml),
            (HELMFILE, "left: over"),
        ]
    };
    for files in [
        vec![(HELMFILE, &*windows)],
        vec![
            ("bootstrap/helmfile.d/01-apps.yaml", &*with_values),
            ("bootstrap/helmfile.d/t/values.gotmpl", &*by_yq),
        ],
        newest(
            "bases: [base.yaml]\nreleases: [{name: cni, namespace: net, inherit: [{template: usual}]}]",
        ),
        newest(
            "bases: [base.yaml]\ndefaultInherit: usual\nreleases: [{name: cni, namespace: net}]",
        ),
    ] {
        let installation = read_with(&files, None).unwrap();
        let release = releases(&installation)[0];
        assert_eq!(release.to_string(), "release net/cni (cni 1.10)");
        assert_eq!(
            (&*release.chart.reference, release.chart.is_plain_http),
            ("oci://registry.test/cni", true)
        );
        assert_eq!(
            release.values,
            json!({"host": "a.hidden.test", "size": 1}),
            "{files:?}"
        );
    }
}

#[test]
fn values_are_merged_as_flux_does_and_the_helmfile_has_the_last_word() {
    let helmfile = format!(
        "{OCI}  values: [{{host: 'a.${{DOMAIN}}', size: 1}}, {{own: '{{{{ .Release.Name }}}}'}}]\n  set: [{{name: a.off, value: false}}]"
    );
    let release = format!(
        "{}  releaseName: network\n  valuesFrom:\n  - {{kind: Secret, name: more}}\n  - {{kind: Secret, name: later}}\n  \
         - {{kind: Secret, name: more, valuesKey: size, targetPath: size}}",
        FILES[4].1
    );
    let more = "apiVersion: v1\nkind: Secret\nmetadata: {name: more}\n\
                stringData: {size: '3', values.yaml: '{host: loses, a: {token: hunter2}}'}";
    let files = [
        (HELMFILE, &*helmfile),
        (RELEASE, &*release),
        ("kubernetes/apps/net/cni/app/more.sops.yaml", more),
    ];
    let identity = Identity::generate(KeyKind::Classic);
    let installation = read_with(
        &files,
        Some((&identity, &Keys::from_text(identity.secret()))),
    )
    .unwrap();
    let release = releases(&installation)[0];
    let expected = json!({"host": "a.hidden.test", "size": 3, "own": "cni", "a": {"token": "hunter2", "off": false}});
    assert_eq!((&*release.name, &release.values), ("network", &expected));
    assert!(installation.notes[0].contains("Secret later is not in the repository"));
    assert_eq!(installation.hide("hunter2 of hidden.test"), "*** of ***");
    let lines = [
        "Namespaces: flux-system, net",
        "Secrets: flux-system/cluster-secrets",
        "release net/network (cni 1.10)",
    ];
    assert_eq!(installation.describe(), lines);
    assert_eq!(
        installation.manifests[1].0["metadata"]["labels"]["pod-security.kubernetes.io/enforce"],
        "privileged"
    );
    let declared = installation.declared.iter().map(|it| it.object.to_string());
    let expected = [
        "Kustomization flux-system/apps",
        "Kustomization net/cni",
        "HelmRelease net/cni",
    ];
    assert_eq!(declared.collect::<Vec<_>>(), expected);

    let error = read_with(&files, Some((&identity, &Keys::default()))).unwrap_err();
    assert!(
        error.to_string().contains("cluster-secrets.sops.yaml"),
        "{error}"
    );
}

#[test]
fn values_of_the_helm_release_that_the_helmfile_leaves_out_stay_out() {
    let release = format!(
        "{}  valuesFrom: [{{kind: ConfigMap, name: cni}}]",
        FILES[4].1
    );
    let kustomization = "resources: [helmrelease.yaml]\nconfigMapGenerator: \
                         [{name: cni, files: [values.yaml], options: {disableNameSuffixHash: true}}]";
    for (file, expected) in [("values", "hidden.test"), ("first", "first")] {
        let helmfile = format!("{OCI}  values: [../kubernetes/apps/net/cni/app/{file}.yaml]");
        let files = [
            (HELMFILE, &*helmfile),
            (RELEASE, &*release),
            (
                "kubernetes/apps/net/cni/app/kustomization.yaml",
                kustomization,
            ),
            ("kubernetes/apps/net/cni/app/values.yaml", "a: ${DOMAIN}"),
            ("kubernetes/apps/net/cni/app/first.yaml", "a: first"),
        ];
        assert_eq!(
            releases(&read_with(&files, None).unwrap())[0].values,
            json!({"a": expected})
        );
    }
}

#[test]
fn crds_and_hooks_become_tasks_in_their_order() {
    let crds = "helmDefaults: {args: [--include-crds]}\nrepositories: [{name: r, url: 'https://charts.test'}]\n\
                releases: [{name: dns, namespace: net, chart: r/dns}]";
    let apps = format!(
        "{OCI}  hooks:\n  - {{events: [postsync], command: kubectl, args: [wait, --for, create, crd/a.test, --timeout=2m]}}\n  \
         - {{events: [presync], command: bash, args: [-c, 'until kubectl get crd b.test c.test &>/dev/null; do sleep 5; done']}}\n  \
         - {{events: [postsync], command: kubectl, args: [apply, -n, net, --filename=../pool.yaml]}}\n\
         - {{name: off, namespace: net, installed: false}}"
    );
    let script = "f() {\n  local -r crds=(\n    # one (of two)\n    https://crds.test/a.yaml\n  )\n  crds=$(other)\n}";
    let files = [
        ("bootstrap/helmfile/crds.yaml", crds),
        ("bootstrap/helmfile/apps.yaml", &*apps),
        (
            "bootstrap/pool.yaml",
            "apiVersion: test/v1\nkind: Pool\nmetadata: {name: a}",
        ),
        ("scripts/bootstrap-apps.sh", script),
    ];
    let expected = [
        "CRDs of https://crds.test/a.yaml",
        "CRDs of dns",
        "wait for the CRDs b.test, c.test",
        "release net/cni (cni 1.10)",
        "wait for the CRDs a.test",
        "Pool net/a",
    ];
    assert_eq!(read_with(&files, None).unwrap().describe()[2..], expected);
}

#[test]
fn whatever_is_not_understood_is_an_error_with_its_line() {
    for (more, expected) in [
        ("  secrets: [a]", "`secrets` is not supported"),
        ("environments: {a: b}", "`environments` is not supported"),
        ("  force: true", "`force` is not supported"),
        ("  wait: maybe", "true or false"),
        ("  needs: a", "must be a list"),
        ("  needs: [dns]", "needs net/dns"),
        ("  needs: [cni]", "net/cni → net/cni"),
        ("  inherit: [{template: a}]", "\" does not exist"),
        (
            "  values: [none.yaml]",
            "bootstrap/none.yaml: there is no such file",
        ),
        ("  values: [../../up.yaml]", "outside the repository"),
        ("  values: ['{{ if .Values.a }}']", "`if` without `end`"),
        (
            "  values: ['{{ .Values.a }}']",
            "`.Values`, which has no value",
        ),
        (
            "  values: ['{{ requiredEnv \"HOME\" }}']",
            "unknown variable HOME",
        ),
        (
            "  values: ['{{ exec \"op\" (list) }}']",
            "running op from a template is not supported",
        ),
        ("  values: ['{{ readFile (']", "`{{` without `}}`"),
        (
            "  hooks: [{events: [postsync], command: kubectl, args: [wait, --for=delete, crd/a.b]}]",
            "hook is not supported",
        ),
        (
            "  hooks: [{events: [prepare], command: a}]",
            "presync and postsync",
        ),
        ("- {name: cni, namespace: net, chart: 'oci://a/b'}", "twice"),
        (
            "- {name: b, namespace: net, chart: stable/b}",
            "not an oci://",
        ),
        ("- {name: b, chart: 'oci://a/b'}", "no `namespace`"),
        ("bases: [helmfile.yaml]", "includes itself"),
        ("  name: again", "name"),
    ] {
        let error = read_with(&[(HELMFILE, &format!("{OCI}{more}\n"))], None)
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("bootstrap/helmfile.yaml:6: ") && error.contains(expected),
            "{more}: {error}"
        );
    }
    assert_eq!(read_with(&[], None).unwrap_err(), Error::NoHelmfile);
    assert!(
        read_with(&[(HELMFILE, "")], None)
            .unwrap_err()
            .to_string()
            .contains("no release")
    );
    let elsewhere = format!("{}  releaseName: cni\n  targetNamespace: other", FILES[4].1);
    let error = read_with(&[(HELMFILE, OCI), (RELEASE, &elsewhere)], None).unwrap_err();
    assert!(
        error.to_string().contains("`storageNamespace: other`"),
        "{error}"
    );
}

#[test]
fn a_real_repository_gives_the_order_and_the_values_of_helmfile() {
    let Some(root) = nico_requirements::shared_or_skip("gitops/anton-2025-06") else {
        return;
    };
    let repository = nico_gitops::disk::load(&root).unwrap();
    // Its key is not published.
    let paths = helmfile::paths(&repository);
    let files = Decrypted {
        repository,
        values: Vec::new(),
        closed: Default::default(),
    };
    let empty = |name| nico_gitops::load::RawFile {
        path: format!("kubernetes/components/common/{name}.sops.yaml"),
        content: Ok(
            format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}}}").into_bytes(),
        ),
    };
    let repository = files
        .repository
        .with(empty("sops-age"))
        .with(empty("cluster-secrets"));
    let installation = read(
        &root,
        &Decrypted {
            repository,
            ..files
        },
        &paths,
    )
    .unwrap();
    let releases = releases(&installation);
    let names: Vec<&str> = releases.iter().map(|it| &*it.name).collect();
    assert_eq!(
        names,
        [
            "cilium",
            "coredns",
            "spegel",
            "cert-manager",
            "flux-operator",
            "flux-instance"
        ]
    );
    assert_eq!(
        releases[0].chart.repository.as_deref(),
        Some("https://helm.cilium.io")
    );
    for Release {
        namespace,
        name,
        values,
        ..
    } in releases
    {
        let file = root.join(format!(
            "kubernetes/apps/{namespace}/{name}/app/helm/values.yaml"
        ));
        assert_eq!(
            *values,
            crate::values::parse(&fs::read_to_string(file).unwrap()).unwrap(),
            "{name}"
        );
    }
    assert_eq!(installation.notes, [""; 0]);
    let cilium = ObjectRef::new("HelmRelease", "kube-system", "cilium");
    let declared = &installation.declared;
    assert!(
        declared.iter().any(|it| it.object == cilium),
        "{declared:?}"
    );
}
