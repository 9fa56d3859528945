//! Measures `nico gitops diff` of a commit that bumps ten charts, beside `kubectl kustomize` on both sides and `diff`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use clap::Parser;
use nico_bench::table::{Against, Table};

/// Compare two commits of a repository with four files for each app, and print a table.
#[derive(Parser)]
struct Arguments {
    /// The program.
    #[arg(long, default_value = "target/release/nico")]
    nico: PathBuf,
    /// The number of apps.
    #[arg(long, default_value_t = 250)]
    apps: usize,
}

const BUMPED: usize = 10;

const COMMIT: &str = "git add . && git -c user.name=a -c user.email=a@example.com commit -qm a";

/// One build of all apps for each side: the least that kustomize can do, and less than Flux does.
const PEER: &str = "
    for side in HEAD~ HEAD; do
        rm -rf ../side && mkdir ../side && git archive $side | tar -xC ../side
        (cd ../side && { echo resources:; printf -- '- %s\n' apps apps/*/app; } >kustomization.yaml)
        kubectl kustomize ../side >../$side.yaml
    done
    diff -u ../HEAD~.yaml ../HEAD.yaml || [ $? = 1 ]";

#[expect(clippy::print_stdout, reason = "a program for people")]
fn main() -> Result<()> {
    let Arguments { nico, apps } = Arguments::parse();
    let folder = tempfile::tempdir()?;
    let root = folder.path().join("repository");
    let nico = nico.canonicalize()?;
    let run = |script: &str| {
        let output = Command::new("bash")
            .args(["-ec", script])
            .arg(&nico)
            .current_dir(&root)
            .output()?;
        ensure!(output.status.success(), "{script}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    (0..apps).try_for_each(|app| write_app(&root, app, "1.0.0"))?;
    let list: String = (0..apps)
        .map(|app| format!("- app-{app}/ks.yaml\n"))
        .collect();
    fs::write(
        root.join("apps/kustomization.yaml"),
        format!("resources:\n{list}"),
    )?;
    fs::write(root.join("ks.yaml"), kustomization("apps", "apps"))?;
    run(&format!("git init -q && {COMMIT}"))?;
    (0..BUMPED).try_for_each(|app| write_app(&root, app, "2.0.0"))?;
    run(COMMIT)?;
    let median = |script| {
        let mut times = Vec::new();
        for _ in 0..5 {
            let started = Instant::now();
            ensure!(
                run(script)?.matches("2.0.0").count() == BUMPED,
                "{script} misses changes"
            );
            times.push(started.elapsed());
        }
        times.sort();
        Ok(times[2].as_secs_f64() * 1e3)
    };
    let own = median("\"$0\" diff HEAD~ HEAD")?;
    let mut table = Table::default();
    for against in [
        Against::AtMost(1000.0),
        Against::Peer("kubectl kustomize and diff", median(PEER)?),
    ] {
        table.add(format!("{} files: diff", 4 * apps + 2), own, "ms", against);
    }
    print!("{table}");
    Ok(())
}

fn object(kind: &str, api: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: {api}\nkind: {kind}\nmetadata: {{name: {name}, namespace: flux-system}}\nspec:\n  interval: 1h\n  {spec}\n"
    )
}

fn kustomization(name: &str, path: &str) -> String {
    let spec = format!(
        "path: {path}\n  prune: true\n  sourceRef: {{kind: GitRepository, name: flux-system}}"
    );
    object(
        "Kustomization",
        "kustomize.toolkit.fluxcd.io/v1",
        name,
        &spec,
    )
}

fn write_app(root: &Path, number: usize, version: &str) -> Result<()> {
    let name = format!("app-{number}");
    let folder = root.join("apps").join(&name);
    fs::create_dir_all(folder.join("app"))?;
    let source = format!("url: oci://charts.example/{name}\n  ref:\n    tag: {version}");
    let values: String = (0..50)
        .map(|key| format!("\n    setting{key}: {{enabled: true}}"))
        .collect();
    let release = format!("chartRef: {{kind: OCIRepository, name: {name}}}\n  values:{values}");
    for (path, text) in [
        ("ks.yaml", kustomization(&name, &format!("apps/{name}/app"))),
        (
            "app/kustomization.yaml",
            "resources: [source.yaml, release.yaml]\n".to_owned(),
        ),
        (
            "app/source.yaml",
            object(
                "OCIRepository",
                "source.toolkit.fluxcd.io/v1",
                &name,
                &source,
            ),
        ),
        (
            "app/release.yaml",
            object("HelmRelease", "helm.toolkit.fluxcd.io/v2", &name, &release),
        ),
    ] {
        fs::write(folder.join(path), text)?;
    }
    Ok(())
}
