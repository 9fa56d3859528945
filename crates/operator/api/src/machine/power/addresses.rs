//! Compares the addresses of power controls, in whatever spelling.

use super::{Plug, Power};

/// The requests of a power control, in a form that is the same for each spelling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    switches: Vec<String>,
    /// Each with the field that has the state. The outlets of a PDU may share the request.
    states: Vec<(String, Option<String>)>,
}

impl Addresses {
    /// Whether both have the same outlet, or one would switch the other by reading its state.
    pub fn overlap(&self, other: &Self) -> bool {
        let trips =
            |one: &Self, other: &Self| one.states.iter().any(|it| other.switches.contains(&it.0));
        self.switches.iter().any(|it| other.switches.contains(it))
            || self.states.iter().any(|it| other.states.contains(it))
            || trips(self, other)
            || trips(other, self)
    }

    /// A text that changes if other outlets are switched.
    pub fn key(&self) -> String {
        self.switches.join("\n")
    }
}

impl Power {
    /// The addresses of all outlets. The systems of one BMC differ in their identity.
    pub fn addresses(&self) -> Addresses {
        let redfish = self.redfish.iter().map(|it| {
            format!(
                "{} {}",
                normalized(&it.address),
                self.identity.as_deref().unwrap_or_default()
            )
        });
        let ipmi = self
            .ipmi
            .iter()
            .map(|it| format!("{} {}", it.host.to_lowercase(), it.port.unwrap_or(623)));
        let wake = self
            .wake_on_lan
            .iter()
            .map(|it| it.mac_address.to_lowercase().replace('-', ":"));
        Addresses {
            switches: redfish
                .chain(ipmi)
                .chain(wake)
                .chain(self.plugs().flat_map(Plug::switches))
                .collect(),
            states: self.plugs().flat_map(|it| it.addresses().states).collect(),
        }
    }

    /// The first field that contradicts another one: its path below `power`, and the rest of a sentence about it.
    pub fn contradiction(&self) -> Option<(String, &'static str)> {
        self.plugs().enumerate().find_map(|(index, plug)| {
            let path = if self.http.is_some() {
                "http".to_owned()
            } else {
                format!("outlets[{index}]")
            };
            if self
                .plugs()
                .take(index)
                .any(|it| it.addresses().overlap(&plug.addresses()))
            {
                return Some((path, "shares a URL with another outlet"));
            }
            plug.contradiction()
                .map(|(field, problem)| (format!("{path}.{field}"), problem))
        })
    }
}

impl Plug {
    /// Returns `method` or its default.
    pub fn method(&self) -> &str {
        self.method.as_deref().unwrap_or("GET")
    }

    /// The requests that switch on and off.
    fn switches(&self) -> [String; 2] {
        [
            (&self.on_url, &self.on_body),
            (&self.off_url, &self.off_body),
        ]
        .map(|(url, body)| {
            let body = String::from_iter(body.iter().flat_map(|it| it.split_whitespace()));
            format!("{} {} {body}", self.method(), normalized(url))
        })
    }

    fn addresses(&self) -> Addresses {
        Addresses {
            switches: self.switches().into(),
            states: vec![(reading(&self.state_url), self.state_field.clone())],
        }
    }

    fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        let switches = self.switches();
        let says = |request: &str, word: &str| {
            request
                .replace("%20", " ")
                .split(|it: char| !it.is_alphanumeric())
                .any(|it| it.eq_ignore_ascii_case(word))
        };
        let only = |request: &str, word, other| says(request, word) && !says(request, other);
        let reads = [
            ("stateURL", Some(&self.state_url)),
            ("idURL", self.id_url.as_ref()),
        ];
        let mut reads = reads
            .into_iter()
            .filter_map(|(field, url)| Some((field, url?)));
        let mut others = [("offURL", &self.off_url)].into_iter().chain(reads.clone());
        let is_elsewhere = |url: &str| {
            let [(host, relay), (own_host, own_relay)] = [url, &self.on_url].map(outlet);
            host != own_host
                || relay
                    .zip(own_relay)
                    .is_some_and(|(one, other)| one != other)
        };
        Some(if switches[0] == switches[1] {
            ("offURL", "is the same request as onURL")
        } else if only(&switches[0], "off", "on") && only(&switches[1], "on", "off") {
            ("onURL", "switches off, and offURL on; exchange them")
        } else if let Some((field, _)) = reads.find(|it| switches.contains(&reading(it.1))) {
            (
                field,
                "switches the outlet, and NICO would request it every 30 seconds",
            )
        } else if self.method() == "GET" && (self.on_body.is_some() || self.off_body.is_some()) {
            ("method", "is GET, which has no body; use POST")
        } else {
            (
                others.find(|it| is_elsewhere(it.1))?.0,
                "names another device or outlet than onURL",
            )
        })
    }
}

fn reading(url: &str) -> String {
    format!("GET {} ", normalized(url))
}

/// The host of a URL, and the number of the relay in those of Shelly and Tasmota.
fn outlet(url: &str) -> (String, Option<String>) {
    let url = normalized(url);
    let (host, rest) = url.split_once('/').unwrap_or_default();
    let relay = rest
        .strip_prefix("relay/")
        .or(rest.strip_prefix("cm?cmnd=power"));
    let number = relay.map(|it| String::from_iter(it.chars().take_while(char::is_ascii_digit)));
    (host.to_owned(), number.filter(|it| !it.is_empty()))
}

/// A URL without its scheme, a default port and the credentials.
fn normalized(url: &str) -> String {
    let url = url.to_lowercase().replace('+', "%20");
    let url = url.split_once("://").map_or(&*url, |it| it.1);
    let (place, query) = url.split_once('?').unwrap_or((url, ""));
    let (host, path) = place.split_once('/').unwrap_or((place, ""));
    let host = host
        .strip_suffix(":80")
        .or(host.strip_suffix(":443"))
        .unwrap_or(host);
    let mut query = Vec::from_iter(query.split('&').filter(|it| !it.contains('{')));
    query.sort_unstable();
    format!("{host}/{}?{}", path.trim_end_matches('/'), query.join("&"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the URLs for on, off and the state.
    fn power(urls: &str) -> Power {
        let mut urls = urls.split(' ').map(|it| format!("http://{it}"));
        let [on_url, off_url, state_url] = std::array::from_fn(|_| urls.next().unwrap());
        Power {
            http: Some(Plug {
                on_url,
                off_url,
                state_url,
                ..Plug::default()
            }),
            ..Power::default()
        }
    }

    #[test]
    fn urls_that_contradict_each_other_are_found() {
        for (urls, field) in [
            ("a/relay/0?turn=on a/relay/0?turn=off a/relay/0", ""),
            ("a/relay/0?turn=on a/relay/0?turn=off a/status", ""),
            ("a/set?on=true a/set?on=false a/get", ""),
            (
                "a/relay/0?turn=on a/relay/0?turn=off A:80/relay/0/?turn=OFF",
                "http.stateURL",
            ),
            ("a/toggle a/toggle a/state", "http.offURL"),
            (
                "a/cm?cmnd=Power+off a/cm?cmnd=Power%20on a/cm?cmnd=Power",
                "http.onURL",
            ),
            ("a/on b/off a/state", "http.offURL"),
            (
                "a/relay/0?turn=on a/relay/0?turn=off a/relay/1",
                "http.stateURL",
            ),
        ] {
            assert_eq!(
                power(urls).contradiction().unwrap_or_default().0,
                field,
                "{urls}"
            );
        }
    }

    #[test]
    fn an_outlet_of_another_machine_is_recognized_in_any_spelling() {
        let own = power("a/1?on a/cm?cmnd=Power1%20Off a/1").addresses();
        for (urls, overlaps) in [
            ("a/2?on a/cm?cmnd=Power2%20Off a/2", false),
            (
                "a/2?on A:80/cm?password={password}&cmnd=power1+off a/2",
                true,
            ),
            ("a/2?on a/2?off a/1", true),
            ("a/2?on a/2?off a/1?on", true),
        ] {
            let other = power(urls).addresses();
            assert_eq!(
                [own.overlap(&other), other.overlap(&own)],
                [overlaps; 2],
                "{urls}"
            );
        }
    }
}
