//! Repositories written as one text.
//!
//! `-- PATH` begins a file, and `-- PATH -> TARGET` is a symbolic link. A later file replaces an earlier one. A line
//! `@KIND NAME FIELDS` is a whole object: `@ks` is a Flux Kustomization without findings, whose first field is its path.

use std::fs;
use std::os::unix::fs::symlink;

use tempfile::TempDir;

pub(crate) fn write(text: &str) -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for file in format!("\n{text}").split("\n-- ").skip(1) {
        let (head, content) = file.split_once('\n').unwrap_or((file, ""));
        let (path, target) = head.split_once(" -> ").unwrap_or((head, ""));
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().expect("below the root")).expect("a folder");
        if target.is_empty() {
            fs::write(path, content.lines().map(expanded).collect::<String>()).expect("a file");
        } else {
            symlink(target, path).expect("a link");
        }
    }
    folder
}

fn expanded(line: &str) -> String {
    let Some(line) = line.strip_prefix('@') else {
        return format!("{line}\n");
    };
    let mut words = line.splitn(3, ' ');
    let [kind, name, fields] = [(); 3].map(|()| words.next().unwrap_or_default());
    let (version, kind, fields) = match kind {
        "ks" => (
            "kustomize.toolkit.fluxcd.io/v1",
            "Kustomization",
            format!(
                "spec: {{interval: 10m, prune: true, sourceRef: {{kind: GitRepository, name: flux-system}}, path: {fields}}}"
            ),
        ),
        "hr" => (
            "helm.toolkit.fluxcd.io/v2",
            "HelmRelease",
            format!("spec: {{interval: 1h, install: {{remediation: {{retries: 3}}}}, {fields}}}"),
        ),
        other => {
            let (version, kind) = other.rsplit_once('/').unwrap_or(("v1", other));
            (version, kind, fields.to_owned())
        }
    };
    let (namespace, name) = name.split_once('/').unwrap_or(("flux-system", name));
    format!(
        "---\n{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, namespace: {namespace}}}, {fields}}}\n"
    )
}
