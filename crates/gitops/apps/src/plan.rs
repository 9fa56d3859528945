//! From a request to the changes of a repository.
//!
//! The app is built once without its optional fields. That trial shows what the repository gives it: fields by
//! patches, a Namespace, variables. The final files have the rest.

use nico_chart_registry::{Chart, merge};
use nico_gitops::graph::Clusters;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::draft::{self, Change};
use crate::error::Error;
use crate::layout::Layout;
use crate::parts::{Encrypt, Parts};
use crate::request::Exposure;
use crate::survey::Survey;
use crate::trial::{Trial, Variables};
use crate::values::Values;
use crate::{entrance, manifests, secrets};

/// The files of a new app.
#[derive(Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The app, as `NAMESPACE/NAME`.
    pub app: String,
    /// The new files, then the edits.
    pub changes: Vec<Change>,
    /// Sentences on what was decided, and on what remains to be done.
    pub notes: Vec<String>,
    /// The values of the release.
    #[serde(skip)]
    pub(crate) values: Value,
}

impl Plan {
    /// The files for a chart, whose version the registry has as `tag`. Nothing is read or written.
    pub fn new(
        survey: &Survey<'_>,
        chart: &Chart,
        tag: &str,
        encrypt: Encrypt<'_>,
    ) -> Result<Self, Error> {
        let request = survey.request;
        let layout = Layout::of(survey)?;
        let mut values = Values::new(chart, request)?;
        let secret = secrets::maker(survey)?;
        let mut parts = Parts::new(survey, &layout, tag)?;
        let mut notes = Vec::from_iter(parts.source.note());
        if chart.deprecated {
            notes.push(format!(
                "The chart {} is deprecated by its authors.",
                chart.name
            ));
        }

        let bare = parts.bare(survey, &layout)?;
        let repository = draft::changed(survey.repository, &bare);
        let clusters = Clusters::of(&repository);
        // Without a trial the files are written as the examples have them, and the check says what is wrong.
        let trial = Trial::find(survey, &clusters);
        if let Some(trial) = &trial {
            parts.adapt(survey, trial)?;
            parts.adapt_source(survey, &repository, &clusters);
        }
        let built = trial
            .as_ref()
            .map_or(Value::Null, |it| it.release.node.to_json());
        manifests::limit_retries(&mut parts.release.body, &built);

        notes.push(values.set_resources());
        if let Some(mut maker) = secret {
            notes.append(&mut maker.notes);
            let name = &maker.name;
            notes.push(match values.set_secret(name, &request.secret.keys) {
                Some(key) if key.ends_with("existingSecret") => {
                    format!(
                        "The Secret {name} is passed to the chart in `{key}`; check that the \
                         chart expects these keys."
                    )
                }
                Some(key) => format!("The Secret {name} is passed to the chart in `{key}`."),
                None => format!(
                    "The chart's values have no obvious setting for a Secret; pass {name} to the \
                     chart yourself."
                ),
            });
            parts.add_secret(survey, trial.as_ref(), maker, &mut notes);
        }
        let is_own = parts.applier.is_some();
        let variables = trial.map_or_else(Variables::new, |it| it.variables(survey, is_own));
        notes.extend(expose(survey, &variables, &mut values)?);
        parts.values = values.ours;
        if let Some(own) = &request.values {
            merge(&mut parts.values, own);
        }
        parts.substitute(&variables);
        let changes = parts.files(survey, &layout, encrypt)?;
        notes.extend(changes.iter().filter_map(|it| template_note(survey, it)));
        Ok(Self {
            app: request.app.to_string(),
            changes,
            notes,
            values: parts.values,
        })
    }
}

/// Sets the Ingress or the route, and returns a sentence about it.
fn expose(
    survey: &Survey<'_>,
    variables: &Variables<'_>,
    values: &mut Values<'_>,
) -> Result<Option<String>, Error> {
    let wish = &survey.request.ingress;
    let has_details = wish.host.is_some() || wish.class.is_some();
    values.close();
    let exposure = match wish.exposure {
        Some(Exposure::None) if has_details => {
            return Err(Error::Request(
                "--host and --class cannot be combined with --ingress none".into(),
            ));
        }
        Some(Exposure::None) => return Ok(None),
        exposure => exposure.unwrap_or(Exposure::Internal),
    };
    if let Some(host) = wish.host.as_ref().filter(|it| !entrance::is_host(it)) {
        return Err(Error::Request(format!(
            "--host {host:?} is not a lowercase DNS name"
        )));
    }
    let names: Vec<_> = variables.keys().copied().collect();
    let opened = entrance::find(survey, exposure, &names)?
        .and_then(|entrance| Ok((values.open(&entrance)?, entrance.host)));
    let (through, host) = match opened {
        Ok(opened) => opened,
        Err(why) if wish.exposure.is_some() || has_details => {
            return Err(Error::Unsupported(format!(
                "the app cannot be exposed: {why}"
            )));
        }
        Err(why) => return Ok(Some(format!("The app is not exposed: {why}."))),
    };
    let reach = if exposure == Exposure::External {
        "from the internet"
    } else {
        "internally"
    };
    Ok(Some(format!(
        "The app is reachable {reach} at {host}, through {through}."
    )))
}

/// A sentence about an edited file that is rendered from a template.
fn template_note(survey: &Survey<'_>, change: &Change) -> Option<String> {
    let folders = ["template", "template/config", "templates/config"];
    let mut templates = folders.iter().map(|it| format!("{it}/{}.j2", change.path));
    let template = templates.find(|it| survey.repository.exists(it))?;
    Some(format!(
        "Make the same edit in {template}, or the next rendering will overwrite it."
    ))
}
