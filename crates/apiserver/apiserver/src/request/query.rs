//! Query parameters and the types of their values.

use std::num::IntErrorKind;

use crate::status::Status;
use nico_apiserver_schema::is_duration;

/// A decoded query.
#[derive(Clone, Debug, Default)]
pub(crate) struct Query(pub Vec<(String, String)>);

impl Query {
    /// The first value of a parameter; none if it is missing or empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.given(name).filter(|value| !value.is_empty())
    }

    /// The first value of a parameter, which may be empty; none if it is missing.
    pub(crate) fn given(&self, name: &str) -> Option<&str> {
        let mut pairs = self.0.iter();
        let pair = pairs.find(|(key, _)| key == name);
        pair.map(|(_, value)| value.as_str())
    }

    /// Whether a parameter is there, even without a value.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(key, _)| key == name)
    }

    /// Every value of a parameter.
    pub(crate) fn all(&self, name: &str) -> Vec<&str> {
        self.0
            .iter()
            .filter(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
            .collect()
    }

    /// A boolean as Kubernetes reads it: anything but `false` and `0` is true.
    pub(crate) fn flag(&self, name: &str) -> Option<bool> {
        let value = self.given(name)?;
        let is_false = value.eq_ignore_ascii_case("false") || value == "0";
        Some(!is_false)
    }

    /// A whole number.
    ///
    /// # Errors
    /// 400 if it is something else, or nothing.
    pub(crate) fn number(&self, name: &str) -> Result<Option<i64>, Status> {
        let parse = |text: &str| {
            text.parse().map_err(|error: std::num::ParseIntError| {
                let why = match error.kind() {
                    IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => "value out of range",
                    _ => "invalid syntax",
                };
                Status::bad_request(format!("strconv.ParseInt: parsing {text:?}: {why}"))
            })
        };
        self.given(name).map(parse).transpose()
    }

    /// How long the client wants to wait, which is `timeout`, must be a duration. It ends nothing
    /// here, as nothing takes long.
    ///
    /// # Errors
    /// 400 if it is something else.
    pub(crate) fn check_timeout(&self) -> Result<(), Status> {
        match self.get("timeout") {
            Some(timeout) if !is_duration(timeout) => Err(Status::bad_request(format!(
                "invalid timeout specified in the request URL - time: invalid duration {timeout:?}"
            ))),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn anything_but_false_and_zero_is_true() {
        for (value, expected) in [
            ("true", true),
            ("", true),
            ("f", true),
            ("no", true),
            ("false", false),
            ("False", false),
            ("0", false),
        ] {
            let query = Query(vec![("force".to_owned(), value.to_owned())]);
            assert_eq!(query.flag("force"), Some(expected), "{value:?}");
        }
        assert_eq!(Query::default().flag("force"), None);
    }
}
