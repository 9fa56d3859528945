//! Charts in a folder: archives as `helm pull` names them, and unpacked charts.

use std::fs;
use std::path::{Path, PathBuf};

use nico_versions::{Listed, Version};

use crate::chart::{Chart, LARGEST_CHART};
use crate::digest;
use crate::document::{self, text};
use crate::error::Error;
use crate::source::Source;

/// `helm pull --untar --untardir A` puts a chart into `A/NAME`.
const DEEPEST: usize = 2;

/// The versions of a chart, each with its archive or folder.
pub(crate) fn versions(folder: &Path, chart: &str) -> Result<Vec<(Listed, PathBuf)>, Error> {
    if let Err(error) = fs::read_dir(folder) {
        let problem = format!("cannot read the directory {}: {error}", folder.display());
        return Err(Error::invalid(&problem));
    }
    let mut found = Vec::new();
    search(folder, base_name(chart), 0, &mut found);
    Ok(found)
}

pub(crate) fn chart(source: &Source, folder: &Path, reference: &str) -> Result<Chart, Error> {
    // The name that `helm pull oci://…@DIGEST` gives.
    let by_digest = digest::in_reference(reference).map(|digest| {
        let (name, digest) = (base_name(source.chart()), digest.replace(':', "-"));
        folder.join(format!("{name}@{digest}.tgz"))
    });
    if let Some(path) = by_digest.filter(|path| path.is_file()) {
        return load(&path);
    }
    let all = versions(folder, source.chart())?;
    if all.is_empty() {
        return Err(Error::no_chart(source));
    }
    let wanted = reference.split('@').next().unwrap_or_default();
    let wanted = wanted.replace('_', "+");
    let exact = all.iter().find(|it| it.0.version.as_str() == wanted);
    let found = exact.or_else(|| all.iter().find(|it| it.0.is(&wanted)));
    load(&found.ok_or_else(|| Error::no_version(source, reference))?.1)
}

fn base_name(chart: &str) -> &str {
    chart.rsplit('/').next().unwrap_or(chart)
}

fn load(path: &Path) -> Result<Chart, Error> {
    let broken = |problem: String| Error::broken(&path.display(), &problem);
    let unreadable = |error| broken(format!("cannot be read: {error}"));
    let chart = if path.is_dir() {
        Chart::from_folder(path)
    } else if fs::metadata(path).map_err(unreadable)?.len() > LARGEST_CHART {
        let limit = LARGEST_CHART >> 20;
        return Err(broken(format!("is larger than {limit} MiB")));
    } else {
        Chart::from_archive(fs::read(path).map_err(unreadable)?)
    };
    chart.map_err(|error| broken(format!("is not a chart: {error}")))
}

fn search(folder: &Path, chart: &str, depth: usize, found: &mut Vec<(Listed, PathBuf)>) {
    if folder.join("Chart.yaml").is_file() {
        found.extend(unpacked(folder, chart).map(|listed| (listed, folder.to_owned())));
        return;
    }
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.sort();
    for path in paths {
        if path.is_file() {
            found.extend(packed(&path, chart).map(|listed| (listed, path)));
        } else if depth < DEEPEST {
            search(&path, chart, depth + 1, found);
        }
    }
}

fn unpacked(folder: &Path, chart: &str) -> Option<Listed> {
    let metadata = document::first(&fs::read(folder.join("Chart.yaml")).ok()?).ok()?;
    let tag = text(&metadata["version"]).filter(|_| metadata["name"] == chart)?;
    Some(Listed {
        version: Version::parse(&tag).ok()?,
        tag,
        deprecated: metadata["deprecated"] == true,
    })
}

fn packed(path: &Path, chart: &str) -> Option<Listed> {
    let name = path.file_name()?.to_str()?.strip_suffix(".tgz")?;
    let tag = name.strip_prefix(chart)?.strip_prefix('-')?;
    let version = Version::parse(&tag.replace('_', "+")).ok()?;
    // `web-2-1.0.0.tgz` is of the chart `web-2`.
    (version.numbers() > 1).then(|| Listed {
        version,
        tag: tag.to_owned(),
        deprecated: false,
    })
}
