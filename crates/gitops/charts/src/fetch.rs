//! The versions and the two charts of a pin, from its registry or from a folder.

use std::path::Path;

use nico_chart_registry::{Chart, Client, Error, Source};
use nico_versions::{Listed, Version};
use regex::Regex;

use crate::pins::{Pin, Wanted};
use crate::report::Failure;
use crate::versions::{self, Target};

/// The answers for a pin, as far as they came.
#[derive(Default)]
pub(crate) struct Fetched {
    pub(crate) listed: Vec<Listed>,
    /// The version that the pin means.
    pub(crate) current: Option<Version>,
    pub(crate) proposed: Option<Listed>,
    /// The pinned chart.
    pub(crate) old: Option<Chart>,
    /// The proposed chart.
    pub(crate) new: Option<Chart>,
    pub(crate) failure: Option<Failure>,
}

impl Fetched {
    pub(crate) async fn of(
        client: &Client,
        pin: &Pin<'_>,
        target: &Target,
        offline: Option<&Path>,
    ) -> Self {
        let source = offline.map_or(pin.source.clone(), |path| Source::Folder {
            path: path.to_owned(),
            chart: pin.source.chart().to_owned(),
        });
        let mut fetched = Self::default();
        fetched.failure = fetched
            .ask(client, &source, pin, target)
            .await
            .err()
            .map(Failure::from);
        fetched
    }

    async fn ask(
        &mut self,
        client: &Client,
        source: &Source,
        pin: &Pin<'_>,
        target: &Target,
    ) -> Result<(), Error> {
        let missing = |version: String| Error::NoSuchVersion {
            chart: source.to_string(),
            version,
        };
        self.listed = client.versions(source).await?;
        let mut reference = pin.reference();
        match &pin.wanted {
            Wanted::Exact(version) => self.current = Some(version.clone()),
            Wanted::Opaque => {}
            Wanted::Range(range, filter) => {
                if let Some(filter) = filter {
                    let filter = Regex::new(filter).map_err(|_| Error::Invalid {
                        problem: "`semverFilter` is not a valid regular expression".to_owned(),
                    })?;
                    self.listed.retain(|one| filter.is_match(&one.tag));
                }
                let newest = range
                    .newest(&self.listed)
                    .ok_or_else(|| missing(range.to_string()))?;
                self.current = Some(newest.version.clone());
                reference.clone_from(&newest.tag);
            }
        }
        let old = client.chart(source, &reference).await?;
        // A digest outranks the tag beside it.
        let told = self
            .current
            .take()
            .filter(|told| pin.digest.is_none() || *told == old.version);
        let current = self
            .current
            .insert(told.unwrap_or_else(|| old.version.clone()));
        self.old = Some(old);
        let proposed = versions::proposed(current, &self.listed, target);
        self.proposed = proposed
            .map_err(|named| missing(named.to_string()))?
            .cloned();
        if let Some(proposed) = &self.proposed {
            self.new = Some(client.chart(source, &proposed.tag).await?);
        }
        Ok(())
    }
}
