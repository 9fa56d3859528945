//! The files that machines boot: iPXE, and an installer for each architecture.

mod cache;
mod installer;
mod lazy;
mod source;

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use bytes::Bytes;

use crate::Settings;
use crate::error::Error;
use crate::platform::{Architecture, Loader};

pub(crate) use installer::{CHUNK_SIZE, Installer, authorization};
use lazy::Lazy;
pub use source::Source;

/// The release of iPXE that is served by default.
pub(crate) const IPXE_RELEASE: &str = "https://github.com/ipxe/ipxe/releases/download/v2.0.0";
const IPXE_SHA256: &str = "01a526d4cc791fc30362259c609d6c506cc64a7bdff51b9a5eb788354e17eee1";

type Loaders = HashMap<Loader, Bytes>;

/// The files, each of which is fetched when it is first needed.
pub(crate) struct Files {
    pub(crate) loaders: Lazy<Loaders>,
    x86_64: Lazy<Installer>,
    aarch64: Lazy<Installer>,
    /// The architecture whose installer is fetched before a machine asks for it.
    likeliest: Architecture,
}

impl Files {
    pub(crate) fn new(settings: &Settings) -> Result<Self, Error> {
        let given = [
            &settings.ipxe,
            &settings.installer,
            &settings.installer_aarch64,
        ];
        for path in given.into_iter().flatten().filter_map(Source::path) {
            fs::metadata(path).map_err(Error::file(path))?;
        }
        let installer =
            |architecture: Architecture, given: &Option<Source>, option: &'static str| {
                let url = nico_api::netboot::installer_url(&architecture.to_string());
                let source = given.clone().unwrap_or(Source::url(url, None));
                let directory = settings.directory.join(architecture.to_string());
                Lazy::new(
                    format!("the installer for {architecture}"),
                    option,
                    move || Installer::load(source.clone(), directory.clone()),
                )
            };
        let published = Source::url(format!("{IPXE_RELEASE}/ipxeboot.tar.gz"), Some(IPXE_SHA256));
        let (ipxe, directory) = (
            settings.ipxe.clone().unwrap_or(published),
            settings.directory.join("ipxe"),
        );
        let is_arm = match (&settings.installer, &settings.installer_aarch64) {
            (None, None) => cfg!(target_arch = "aarch64"),
            (x86_64, _) => x86_64.is_none(),
        };
        Ok(Self {
            loaders: Lazy::new("iPXE".to_owned(), "--ipxe", move || {
                let (source, directory) = (ipxe.clone(), directory.clone());
                async move { load_ipxe(&source, &directory).await }
            }),
            x86_64: installer(Architecture::X86_64, &settings.installer, "--installer"),
            aarch64: installer(
                Architecture::Aarch64,
                &settings.installer_aarch64,
                "--installer-aarch64",
            ),
            likeliest: if is_arm {
                Architecture::Aarch64
            } else {
                Architecture::X86_64
            },
        })
    }

    /// Starts to fetch the files that most machines need.
    pub(crate) fn prefetch(&self) {
        self.loaders.get();
        self.installer(self.likeliest).get();
    }

    /// The build of iPXE with this name. Nothing else has a name, so nothing else can be requested.
    pub(crate) fn loader(&self, name: &str) -> Option<Bytes> {
        let loader = Loader::named(name)?;
        self.loaders.get()?.get(&loader).cloned()
    }

    pub(crate) fn installer(&self, architecture: Architecture) -> &Lazy<Installer> {
        match architecture {
            Architecture::X86_64 => &self.x86_64,
            Architecture::Aarch64 => &self.aarch64,
        }
    }

    pub(crate) fn problems(&self) -> impl Iterator<Item = String> {
        [
            self.loaders.problem(),
            self.x86_64.problem(),
            self.aarch64.problem(),
        ]
        .into_iter()
        .flatten()
    }
}

/// Reads iPXE from a release archive, or from a directory such as that of a distribution's package.
async fn load_ipxe(source: &Source, cache: &Path) -> Result<Loaders, Error> {
    let directory = match source.path().filter(|it| it.is_dir()) {
        Some(directory) => directory.to_owned(),
        None => {
            cache::unpack(
                source,
                cache,
                &Loader::ALL.map(|it| (it.path_in_release(), it.name())),
            )
            .await?
        }
    };
    let read =
        |loader: Loader| Some((loader, fs::read(directory.join(loader.name())).ok()?.into()));
    let loaders = Loaders::from_iter(Loader::ALL.into_iter().filter_map(read));
    match loaders.is_empty() {
        true => Err(source.invalid(format!(
            "it has none of {}",
            Loader::ALL.map(Loader::name).join(", ")
        ))),
        false => Ok(loaders),
    }
}
