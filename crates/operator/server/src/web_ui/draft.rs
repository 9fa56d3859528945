//! The fields of a query or of a submitted form, with which a view fills its inputs.

use std::collections::BTreeMap;

use axum::extract::Query;
use axum::http::Uri;
use nico_enrolment::Error;

/// Fields by name. Those of a pending machine are named `FIELD:NAMESPACE/MACHINE`.
#[derive(Clone, Default)]
pub(super) struct Draft(pub(super) BTreeMap<String, String>);

impl Draft {
    /// Parses URL-encoded fields. Invalid input counts as empty.
    pub(super) fn parse(query: &str) -> Self {
        let uri = format!("/?{query}").parse::<Uri>().ok();
        let fields = uri.and_then(|uri| Query::try_from_uri(&uri).ok());
        Self(fields.map_or_default(|Query(fields)| fields))
    }

    /// Returns a field without surrounding spaces. A missing field is empty.
    pub(super) fn field(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |it| it.trim())
    }

    /// Returns a field of the row with the ID `NAMESPACE/MACHINE`.
    pub(super) fn get(&self, field: &str, row: &str) -> Option<&str> {
        self.0.get(&format!("{field}:{row}")).map(String::as_str)
    }

    /// Returns the number of rows that earlier pages of a list show.
    pub(super) fn skip(&self) -> usize {
        self.field("skip").parse().unwrap_or_default()
    }

    /// Checks that the user has typed the name of the object of a destructive action.
    pub(super) fn confirm(&self, name: &str) -> Result<(), Error> {
        match self.field("confirm") == name {
            true => Ok(()),
            false => Err(Error::Refused(format!(
                "nothing was changed: type {name} to confirm"
            ))),
        }
    }
}
