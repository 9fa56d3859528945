//! NICO's CustomResourceDefinitions, for the tests that check its objects.

use std::fs;

/// Supplies the files in `crds/`. They are read at run time, so that changing them rebuilds nothing.
pub(crate) fn supply() {
    nico_gitops::schema::supply_crds(|| {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../crds");
        let files = fs::read_dir(directory).expect("the directory is readable");
        let texts = files.map(|file| fs::read_to_string(file?.path()));
        let texts: Result<_, _> = texts.collect();
        texts.expect("the files are readable")
    });
}
