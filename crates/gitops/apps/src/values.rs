//! Values in the form that a chart has for them: resources, a Secret, an Ingress or a route.

use nico_chart_registry::Chart;
use serde_json::Value;

use crate::entrance::Entrance;
use crate::error::Error;
use crate::fields::{get, parse, set, texts};
use crate::request::Request;

const MEBIBYTE: f64 = 1024.0 * 1024.0;
const ROUTES: [&str; 3] = ["httpRoute", "route", "httproute"];
const ENVIRONMENTS: [&str; 4] = ["extraEnv", "extraEnvs", "extraEnvVars", "env"];

/// The values of a new release, while they are put together.
pub(crate) struct Values<'a> {
    chart: &'a Chart,
    name: &'a str,
    port: Option<u16>,
    pub(crate) ours: Value,
}

impl<'a> Values<'a> {
    /// No values, or for `app-template` a container and its Service.
    pub(crate) fn new(chart: &'a Chart, request: &'a Request) -> Result<Self, Error> {
        let mut values = Self {
            chart,
            name: &request.app.name,
            port: request.port,
            ours: parse("{}"),
        };
        let refuse = |why: &str| Err(Error::Request(why.to_owned()));
        let image = match (values.is_app_template(), &request.image) {
            (false, None) if request.port.is_none() => return Ok(values),
            (false, _) => {
                return refuse(
                    "--image and --port apply only to the app-template chart; use --values",
                );
            }
            (true, None) => {
                return refuse("app-template has no default image; pass --image and --port");
            }
            (true, Some(image)) => image,
        };
        let tagged = image.split('@').next().unwrap_or_default();
        let Some(colon) = tagged.rfind(':').filter(|at| !tagged[*at..].contains('/')) else {
            return refuse("--image has no tag; use REPOSITORY:TAG");
        };
        let image = texts(&[
            ("repository", &image[..colon]),
            ("tag", &image[colon + 1..]),
        ]);
        values.set_in_container("image", image);
        if let Some(port) = request.port {
            let service = format!(
                "{{controller: '{}', ports: {{http: {{port: {port}}}}}}}",
                values.name
            );
            set(&mut values.ours, &["service", "app"], parse(&service));
        }
        Ok(values)
    }

    fn is_app_template(&self) -> bool {
        self.chart.name == "app-template"
    }

    fn set_in_container(&mut self, key: &str, value: Value) {
        let path = ["controllers", self.name, "containers", "app", key];
        set(&mut self.ours, &path, value);
    }

    /// The paths to a key with a fitting default: at the top, or else in the parts that are not switched off.
    fn places(&self, key: &'static str, fits: fn(&Value) -> bool) -> Vec<Vec<&'a str>> {
        let defaults = &self.chart.values;
        let has = |part: &Value| part.get(key).is_some_and(fits);
        if has(defaults) {
            return vec![vec![key]];
        }
        let parts = defaults.as_object().into_iter().flatten();
        let parts =
            parts.filter(|(name, part)| *name != "global" && part["enabled"] != false && has(part));
        parts.map(|(name, _)| vec![name.as_str(), key]).collect()
    }

    /// Sets requests and a limit, and keeps those of the chart. Returns a sentence about it.
    pub(crate) fn set_resources(&mut self) -> String {
        let places = self.places("resources", |it| it.is_object() || it.is_null());
        if self.is_app_template() {
            self.set_in_container("resources", resources(&Value::Null));
        } else if places.is_empty() {
            return "The chart's values have no `resources`, so no requests or limits are set."
                .into();
        }
        for path in places {
            set(
                &mut self.ours,
                &path,
                resources(get(&self.chart.values, &path)),
            );
        }
        "The requests and limits are a starting point; adjust them to the app's actual usage."
            .into()
    }

    /// Hands a Secret to the chart as variables of the environment. Returns the value's name, if there is one.
    pub(crate) fn set_secret(&mut self, secret: &str, keys: &[String]) -> Option<String> {
        let named = texts(&[("name", secret)]);
        let whole = Value::from_iter([("secretRef", named.clone())]);
        if self.is_app_template() {
            self.set_in_container("envFrom", vec![whole].into());
            return Some("envFrom".to_owned());
        }
        let variable = |key: &String| {
            let mut variable = texts(&[("name", key)]);
            variable["valueFrom"]["secretKeyRef"] = texts(&[("name", secret), ("key", key)]);
            variable
        };
        let mut forms = vec![
            ("envFrom", Value::from(vec![whole.clone()])),
            ("extraEnvFrom", vec![whole].into()),
            ("envFromSecret", secret.into()),
            ("envFromSecrets", vec![named].into()),
            ("extraEnvVarsSecret", secret.into()),
        ];
        forms.extend(ENVIRONMENTS.map(|key| (key, keys.iter().map(variable).collect())));
        forms.push(("existingSecret", secret.into()));
        forms.into_iter().find_map(|(key, mut value)| {
            let is_unset = |it: &Value| it.is_null() || it == "";
            let places = self.places(
                key,
                if value.is_array() {
                    Value::is_array
                } else {
                    is_unset
                },
            );
            // A part's `existingSecret` is mostly for a database.
            let [path] = &places[..] else { return None };
            if path.len() > 1 && !self.is_main_part(path[0]) {
                return None;
            }
            // Helm replaces lists.
            if let (Some(ours), Some(defaults)) = (
                value.as_array_mut(),
                get(&self.chart.values, path).as_array(),
            ) {
                ours.splice(..0, defaults.iter().cloned());
            }
            set(&mut self.ours, path, value);
            Some(path.join("."))
        })
    }

    fn is_main_part(&self, key: &str) -> bool {
        key == self.chart.name
            || ["app", "main", "server", "controller", "deployment"].contains(&key)
    }

    /// The switches for Ingresses or routes. Some charts keep them by name, and have one `main`.
    fn switches(&self, keys: &[&'static str]) -> Vec<Vec<&'a str>> {
        let has_switch =
            |it: &Value| it["enabled"].is_boolean() || it["main"]["enabled"].is_boolean();
        let mut places: Vec<_> = keys
            .iter()
            .flat_map(|key| self.places(key, has_switch))
            .collect();
        for path in &mut places {
            if get(&self.chart.values, path)["enabled"].is_null() {
                path.push("main");
            }
        }
        places
    }

    /// Switches off the Ingresses and routes that the chart has by default: they would get any class.
    pub(crate) fn close(&mut self) {
        for mut path in [self.switches(&["ingress"]), self.switches(&ROUTES)].concat() {
            path.push("enabled");
            if *get(&self.chart.values, &path) == true {
                set(&mut self.ours, &path, false.into());
            }
        }
    }

    /// Sets a route or an Ingress. Returns the name of its Gateway or class, or the reason for having none.
    pub(crate) fn open(&mut self, entrance: &Entrance) -> Result<String, String> {
        if self.is_app_template() && self.port.is_none() {
            return Err("the app has no Service without --port".to_owned());
        }
        let route = entrance.gateway.as_ref().and_then(|gateway| {
            let through = format!("Gateway {}", gateway["name"].as_str()?);
            Some((self.route(&entrance.host, gateway)?, through))
        });
        let ingress = entrance.class.as_ref().and_then(|class| {
            Some((
                self.ingress(entrance, class)?,
                format!("IngressClass {class}"),
            ))
        });
        let Some(((path, value), through)) = route.or(ingress) else {
            let kinds = [
                entrance.class.as_ref().map(|_| "an Ingress with a class"),
                entrance.gateway.as_ref().map(|_| "an HTTPRoute"),
            ];
            let kinds = Vec::from_iter(kinds.into_iter().flatten()).join(" or ");
            return Err(format!(
                "the chart's values have no obvious setting for {kinds}"
            ));
        };
        set(&mut self.ours, &path, value);
        Ok(through)
    }

    /// The one switch that is for the app itself.
    fn main_switch(&self, keys: &[&'static str], fits: fn(&Value) -> bool) -> Option<Vec<&'a str>> {
        let mut places = self.switches(keys);
        places.retain(|path| fits(get(&self.chart.values, path)));
        if places.len() > 1 {
            places.retain(|path| keys.contains(&path[0]) || self.is_main_part(path[0]));
        }
        places.pop().filter(|_| places.is_empty())
    }

    fn route(&self, host: &str, gateway: &Value) -> Option<(Vec<&'a str>, Value)> {
        let mut route = parse("enabled: true");
        route["hostnames"] = vec![host].into();
        route["parentRefs"] = vec![gateway.clone()].into();
        if self.is_app_template() {
            let backend = if self.chart.version.major() < 4 {
                format!("name: '{}'", self.name)
            } else {
                "identifier: app".to_owned()
            };
            route["rules"] = parse(&format!(
                "[{{backendRefs: [{{{backend}, port: {}}}]}}]",
                self.port?
            ));
            return Some((vec!["route", "app"], route));
        }
        // OpenShift's `route` has no parents.
        let path = self.main_switch(&ROUTES, |it| {
            it.get("parentRefs").and(it.get("hostnames")).is_some()
        })?;
        // `helm create` routes `/headers` alone.
        if get(&self.chart.values, &path)["rules"][0]["matches"][0]["path"]["value"] == "/headers" {
            route["rules"] = parse("[{matches: [{path: {type: PathPrefix, value: /}}]}]");
        }
        Some((path, route))
    }

    fn ingress(&self, entrance: &Entrance, class: &str) -> Option<(Vec<&'a str>, Value)> {
        let host = entrance.host.as_str();
        let with_paths = |paths: Value| {
            let mut entry = texts(&[("host", host)]);
            entry["paths"] = paths;
            Value::from(vec![entry])
        };
        let (path, class_key, host_key, hosts) = if self.is_app_template() {
            let paths = parse("[{path: /, service: {identifier: app, port: http}}]");
            (
                vec!["ingress", "app"],
                "className",
                "hosts",
                with_paths(paths),
            )
        } else {
            let path = self.main_switch(&["ingress"], |_| true)?;
            let defaults = get(&self.chart.values, &path);
            let template = self.ingress_templates();
            let key = |keys: &[&'static str]| {
                let in_values = keys.iter().find(|key| defaults.get(key).is_some());
                in_values
                    .or_else(|| keys.iter().find(|key| reads(&template, key)))
                    .copied()
            };
            let class_key = key(&["className", "ingressClassName"])?;
            let host_key = key(&["hosts", "hostname", "hostName", "host"])?;
            let paths = if reads(&template, "path") || template.is_empty() {
                parse("[{path: /, pathType: Prefix}]")
            } else {
                parse("[/]")
            };
            let hosts = match &defaults["hosts"][0] {
                _ if host_key != "hosts" => host.into(),
                first @ Value::Object(_) => {
                    let name = ["host", "name", "hostname"]
                        .into_iter()
                        .find(|it| first.get(it).is_some())?;
                    let mut entry = first.clone();
                    entry[name] = host.into();
                    if entry["paths"].as_array().is_some_and(Vec::is_empty) {
                        entry["paths"] = paths;
                    }
                    vec![entry].into()
                }
                Value::Null if reads(&template, "host") => with_paths(paths),
                _ => vec![host].into(),
            };
            (path, class_key, host_key, hosts)
        };
        let mut ingress = parse("enabled: true");
        ingress[class_key] = class.into();
        if let Some(annotations) = &entrance.annotations {
            ingress["annotations"] = annotations.clone();
        }
        ingress[host_key] = hosts;
        Some((path, ingress))
    }

    /// The templates of Ingresses. They tell the form of values that have no default.
    fn ingress_templates(&self) -> String {
        let paths = self
            .chart
            .files
            .keys()
            .filter(|it| it.starts_with("templates/"));
        let texts = paths.filter_map(|path| self.chart.text(path));
        texts
            .filter(|text| text.contains("kind: Ingress"))
            .collect()
    }
}

/// True if a template reads a field with this name.
fn reads(template: &str, field: &str) -> bool {
    let mut rests = template
        .split('.')
        .skip(1)
        .filter_map(|it| it.strip_prefix(field));
    rests.any(|rest| !rest.starts_with(|it: char| it.is_ascii_alphanumeric()))
}

/// The chart's requests and limits, completed so that no request is above its limit.
fn resources(defaults: &Value) -> Value {
    let of = |part: &str, key: &str| Some(defaults[part][key].clone()).filter(|it| !it.is_null());
    let limit = of("limits", "memory");
    let small_limit = limit.clone().filter(|it| mebibytes(it) < Some(128.0));
    let request = of("requests", "memory")
        .or(small_limit)
        .unwrap_or("128Mi".into());
    let limit = limit.unwrap_or_else(|| match mebibytes(&request) {
        Some(size) => format!("{}Mi", (size * 2.0).max(512.0).ceil()).into(),
        None => request.clone(),
    });
    let mut resources = Value::Null;
    resources["requests"]["cpu"] = of("requests", "cpu").unwrap_or("10m".into());
    resources["requests"]["memory"] = request;
    resources["limits"]["memory"] = limit;
    resources
}

fn mebibytes(quantity: &Value) -> Option<f64> {
    let bytes = quantity
        .as_str()
        .map_or(quantity.as_f64(), nico_objects::quantity::number);
    Some(bytes? / MEBIBYTE)
}

#[cfg(test)]
mod tests;
