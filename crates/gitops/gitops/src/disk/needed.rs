//! Builds one folder, and reads only the files that its kustomizations name.

use std::collections::HashSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use crate::catalogue::FLX021;
use crate::kustomize::{self, Build, KUSTOMIZATION_FILES, join};
use crate::load::{RawFile, Repository};

use super::{Error, Folder, Reader, failed, load, read};

/// Builds the kustomization in `folder`, a path from `root`. Returns the files that were read, and the build; none if
/// the folder has no kustomization.
pub fn build(root: &Path, folder: &str) -> Result<(Repository, Option<Build>), Error> {
    let repository = load_needed(root, folder)?;
    let built = kustomize::build(&repository, folder);
    let has_all = |built: &Build| built.findings.iter().all(|it| it.rule.id != FLX021.id);
    if built.as_ref().is_some_and(has_all) {
        return Ok((repository, built));
    }
    // The missing file may be behind a link, or named by a transformer.
    let repository = load(root)?;
    let built = kustomize::build(&repository, folder);
    Ok((repository, built))
}

fn load_needed(root: &Path, folder: &str) -> Result<Repository, Error> {
    let root = fs::canonicalize(root).map_err(|source| failed(root, source))?;
    let mut repository = Repository::default();
    let mut seen = HashSet::from([folder.to_owned()]);
    let mut next = vec![folder.to_owned()];
    while !next.is_empty() {
        next.retain(|path| {
            let path = root.join(path);
            fs::canonicalize(&path).is_ok_and(|target| target == path)
        });
        let (folders, mut files): (Vec<_>, Vec<_>) =
            next.into_iter().partition(|path| root.join(path).is_dir());
        for folder in &folders {
            let names = KUSTOMIZATION_FILES.iter();
            let paths = names.filter_map(|name| join(folder, name));
            files.extend(
                paths.filter(|path| root.join(path).is_file() && seen.insert(path.clone())),
            );
        }
        repository.add_all(files.into_iter().map(|path| RawFile {
            content: super::target_of(&root, Path::new(&path)).and_then(|target| read(&target)),
            path,
        }));
        next = Vec::new();
        for folder in &folders {
            let kustomization = kustomize::kustomization_of(&repository, folder);
            let named = kustomization.iter().flat_map(kustomize::named_in);
            let paths = named.filter_map(|(path, _)| join(folder, path));
            next.extend(paths.filter(|path| seen.insert(path.clone())));
        }
    }
    repository.other_files = Some(Arc::new(Folder {
        root,
        reader: Reader::default(),
    }));
    Ok(repository)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_build_reads_only_its_files_unless_one_is_behind_a_link() {
        let root = tempfile::tempdir().unwrap();
        let object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
        for (path, text) in [
            (
                "app/kustomization.yaml",
                "resources: [../base]\npatches: [{path: patch.json}]\n",
            ),
            ("app/patch.json", object),
            ("app/unlisted.yaml", "["),
            ("base/kustomization.yml", "resources: [a.yaml]\n"),
            ("base/a.yaml", object),
            ("linked/kustomization.yaml", "resources: [link]\n"),
        ] {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        symlink("../app", root.path().join("linked/link")).unwrap();
        let whole = load(root.path()).unwrap();
        for (folder, files) in [("app", 4), ("base", 2), ("linked", 6)] {
            let (repository, built) = build(root.path(), folder).unwrap();
            let (built, expected) = (built.unwrap(), kustomize::build(&whole, folder).unwrap());
            assert_eq!(repository.sources.len(), files, "{folder}");
            assert!(built.findings.is_empty(), "{folder}: {:?}", built.findings);
            assert_eq!(built.objects[0].node, expected.objects[0].node, "{folder}");
        }
        assert!(build(root.path(), ".").unwrap().1.is_none());
    }
}
