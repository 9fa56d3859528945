//! One release of a helmfile, with its templates evaluated. Pure.

use std::path::Path;
use std::time::Duration;

use nico_gitops::yaml::Node;
use serde_json::Value;

use super::file::{File, Layers};
use super::hooks;
use super::order::Needy;
use super::template::Scope;
use crate::installation::{Chart, Manner, Release, Task};
use crate::values;

/// A release as the helmfile has it.
pub(crate) struct Entry {
    /// `FILE:LINE`.
    pub place: String,
    pub is_for_crds: bool,
    /// Its values are those of `set` only.
    pub release: Release,
    /// The entries of `values`; a plain file has its path from the root.
    pub values: Vec<(Option<String>, Value)>,
    pub before: Vec<Task>,
    pub after: Vec<Task>,
}

struct Reader<'a> {
    file: &'a File<'a>,
    layers: Layers<'a>,
    scope: Scope<'a>,
}

/// A release and its needs; no entry if it is not to be installed.
pub(super) fn read<'a>(
    root: &Path,
    file: &'a File<'a>,
    node: &'a Node,
) -> Result<(Needy, Option<Entry>), String> {
    let layers = file.layers(node)?;
    let name_in = |key| {
        let written = layers
            .get(key)
            .ok_or_else(|| file.wrong(node.at, &format!("the release has no `{key}`")))?;
        let text = file.text(written)?;
        let is_name = text
            .chars()
            .all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || ".-".contains(it));
        match is_name && text.starts_with(char::is_alphanumeric) {
            true => Ok(text),
            false => Err(file.wrong(written.at, &format!("{text:?} is not a valid {key}"))),
        }
    };
    let (name, namespace) = (name_in("name")?, name_in("namespace")?);
    let scope = Scope {
        repository: file.repository,
        folder: file.folder,
        name,
        namespace,
    };
    let reader = Reader {
        file,
        layers,
        scope,
    };
    let mut needy = Needy {
        name: format!("{namespace}/{name}"),
        needs: Vec::new(),
    };
    if file.flag(reader.layers.get("installed"))? == Some(false) {
        return Ok((needy, None));
    }
    for need in reader.layers.list("needs") {
        needy.needs.push((reader.text(need)?, file.place(need.at)));
    }
    let values = reader.layers.list("values").into_iter();
    let mut entry = Entry {
        place: file.place(node.at),
        is_for_crds: file.is_for_crds,
        release: Release {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            chart: reader.chart(root, node)?,
            values: reader.set()?,
            manner: reader.manner()?,
        },
        values: values
            .map(|it| reader.values(it))
            .collect::<Result<_, _>>()?,
        before: Vec::new(),
        after: Vec::new(),
    };
    for hook in reader.layers.list("hooks") {
        reader.hook(hook, &mut entry)?;
    }
    Ok((needy, Some(entry)))
}

impl<'a> Reader<'a> {
    fn text(&self, node: &'a Node) -> Result<String, String> {
        let rendered = self.scope.render(self.file.text(node)?);
        rendered.map_err(|why| self.file.wrong(node.at, &why))
    }

    fn field(&self, node: &'a Node, key: &str) -> Result<String, String> {
        let missing = || self.file.wrong(node.at, &format!("`{key}` is missing"));
        self.text(node.get(key).ok_or_else(missing)?)
    }

    fn is_set(&self, key: &str) -> Result<bool, String> {
        Ok(self.file.flag(self.layers.get(key))? == Some(true))
    }

    fn manner(&self) -> Result<Manner, String> {
        let timeout = self.layers.get("timeout").map(|node| {
            let seconds = self.file.text(node)?.parse::<u32>();
            seconds.map_err(|_| self.file.wrong(node.at, "expected a number of seconds"))
        });
        let timeout = timeout.transpose()?.filter(|seconds| *seconds > 0);
        Ok(Manner {
            waits: self.is_set("wait")? || self.is_set("atomic")?,
            waits_for_jobs: self.is_set("waitForJobs")?,
            rolls_back: self.is_set("atomic")?,
            cleans_up: self.is_set("cleanupOnFail")?,
            timeout: timeout.map(|seconds| Duration::from_secs(seconds.into())),
        })
    }

    fn chart(&self, root: &Path, release: &Node) -> Result<Chart, String> {
        let file = self.file;
        let node = self
            .layers
            .get("chart")
            .ok_or_else(|| file.wrong(release.at, "the release has no `chart`"))?;
        let written = self.text(node)?;
        let version = self
            .layers
            .get("version")
            .map(|it| self.text(it))
            .transpose()?;
        let last = written
            .trim_end_matches('/')
            .rsplit('/')
            .next()
            .unwrap_or_default();
        let mut chart = Chart {
            name: last.split(['@', ':']).next().unwrap_or_default().to_owned(),
            reference: written.clone(),
            repository: None,
            version: version.filter(|version| !version.is_empty()),
            is_plain_http: self.is_set("plainHttp")?,
        };
        if written.starts_with("oci://") {
            return Ok(chart);
        }
        let (first, rest) = written.split_once('/').unwrap_or_default();
        let mut repositories = file.list("repositories").into_iter();
        if let Some(repository) = repositories.rfind(|it| it.text_of("name") == Some(first)) {
            file.check(repository, &[&["name", "url", "oci", "plainHttp"]])?;
            let url = self.field(repository, "url")?;
            chart.is_plain_http |= repository.is_set("plainHttp");
            if repository.is_set("oci") || url.starts_with("oci://") {
                let url = url.trim_start_matches("oci://").trim_end_matches('/');
                chart.reference = format!("oci://{url}/{rest}");
            } else {
                (chart.reference, chart.repository) = (rest.to_owned(), Some(url));
            }
            return Ok(chart);
        }
        let metadata = self
            .scope
            .read(&format!("{written}/Chart.yaml"))
            .map_err(|_| {
                let problem = format!(
                    "{written} is not an oci://… URL, a chart from `repositories`, or a chart \
                     directory"
                );
                file.wrong(node.at, &problem)
            })?;
        let metadata = values::parse(&metadata)
            .map_err(|why| file.wrong(node.at, &format!("Chart.yaml: {why}")))?;
        chart.reference = root.join(self.scope.path(&written)?).display().to_string();
        chart.name = metadata["name"].as_str().unwrap_or_default().to_owned();
        chart.version = metadata["version"].as_str().map(str::to_owned);
        Ok(chart)
    }

    fn values(&self, node: &'a Node) -> Result<(Option<String>, Value), String> {
        let wrong = |why: String| self.file.wrong(node.at, &why);
        if node.text().is_none() {
            let mut inline = node.to_json();
            if !inline.is_object() {
                return Err(wrong("expected a file or a mapping".to_owned()));
            }
            self.render_all(&mut inline).map_err(wrong)?;
            return Ok((None, inline));
        }
        let written = self.text(node)?;
        let path = self.scope.path(&written).map_err(wrong)?;
        let text = self.scope.read(&written).map_err(wrong)?;
        let in_file = |why| wrong(format!("{path}: {why}"));
        if !path.ends_with(".gotmpl") {
            return Ok((Some(path.clone()), values::parse(&text).map_err(in_file)?));
        }
        let scope = Scope {
            folder: path.rsplit_once('/').map_or(".", |(folder, _)| folder),
            ..self.scope
        };
        let rendered = scope.render(&text).and_then(|text| values::parse(&text));
        Ok((None, rendered.map_err(in_file)?))
    }

    fn render_all(&self, value: &mut Value) -> Result<(), String> {
        match value {
            Value::String(text) => *text = self.scope.render(text)?,
            Value::Array(items) => items.iter_mut().try_for_each(|it| self.render_all(it))?,
            Value::Object(fields) => fields.values_mut().try_for_each(|it| self.render_all(it))?,
            _ => {}
        }
        Ok(())
    }

    fn set(&self) -> Result<Value, String> {
        let mut set = values::none();
        for entry in self.layers.list("set") {
            self.file.check(entry, &[&["name", "value"]])?;
            let (path, text) = (self.field(entry, "name")?, self.field(entry, "value")?);
            let done = match path.contains('[') {
                true => Err("a list item cannot be set; put the whole list in `values`".to_owned()),
                false => values::set(&mut set, &path, &text),
            };
            done.map_err(|why| self.file.wrong(entry.at, &why))?;
        }
        Ok(set)
    }

    fn hook(&self, hook: &'a Node, entry: &mut Entry) -> Result<(), String> {
        let file = self.file;
        file.check(hook, &[&["name", "events", "command", "args", "showlogs"]])?;
        let mut command = vec![self.field(hook, "command")?];
        for argument in hook.items_of("args") {
            command.push(self.text(argument)?);
        }
        for event in hook.items_of("events") {
            let tasks = match file.text(event)? {
                "presync" => &mut entry.before,
                "postsync" => &mut entry.after,
                _ => {
                    return Err(
                        file.wrong(event.at, "only presync and postsync hooks are supported")
                    );
                }
            };
            tasks.extend(
                hooks::tasks(&self.scope, &command).map_err(|why| file.wrong(hook.at, &why))?,
            );
        }
        Ok(())
    }
}
