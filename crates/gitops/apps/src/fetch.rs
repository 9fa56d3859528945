//! The choice of a version, and its chart.

use nico_chart_registry::{Chart, Client, Source};
use nico_versions::{Constraint, Listed};

use crate::error::Error;

/// The newest chart within a version or a range, and its tag. Without one, the newest that is no pre-release.
pub async fn fetch(
    client: &Client,
    source: &Source,
    wanted: Option<&str>,
) -> Result<(Chart, String), Error> {
    let range = Constraint::parse(wanted.unwrap_or("*"));
    let range = range.map_err(|error| Error::Request(error.to_string()))?;
    let listed = client.versions(source).await?;
    let Some(Listed { tag, .. }) = range.newest(&listed) else {
        let wanted =
            wanted.map_or_else(|| "stable version".to_owned(), |it| format!("version {it}"));
        let newest: Vec<_> = listed
            .iter()
            .take(5)
            .map(|it| it.version.as_str())
            .collect();
        let advice = if newest.is_empty() {
            String::new()
        } else {
            format!(
                "; pass --version with a version such as {}",
                newest.join(", ")
            )
        };
        return Err(Error::Unsupported(format!(
            "{source} has no {wanted}{advice}"
        )));
    };
    let chart = client.chart(source, tag).await?;
    if chart.metadata["type"] == "library" {
        return Err(Error::Unsupported(format!(
            "{source} is a library chart, which Helm cannot install"
        )));
    }
    Ok((chart, tag.clone()))
}
