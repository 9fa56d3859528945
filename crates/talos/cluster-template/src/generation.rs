//! The generations of the template, and the names of their files.

/// The file of the age key, in all generations.
pub(crate) const AGE_KEY: &str = "age.key";

/// The credentials that `cloudflared tunnel create` writes.
pub(crate) const TUNNEL: &str = "cloudflare-tunnel.json";

/// The CUE schema of `cluster.toml`.
pub(crate) const TOML_SCHEMA: &str = "template/resources/config.schema.cue";

/// The pydantic models that took its place.
pub(crate) const VALIDATOR: &str = "template/scripts/validate.py";

/// A kind of template. It decides the fields of the inputs and the names of the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Generation {
    /// onedr0p/cluster-template with `cluster.yaml` and `nodes.yaml`.
    Yaml,
    /// The same with its first `cluster.toml`, which has the table `cloudflare`.
    EarlyToml,
    /// The same with today's `cluster.toml`.
    Toml,
    /// NICO's own starter, with a smaller `cluster.toml`.
    Starter,
}

impl Generation {
    /// The files that a person fills in.
    pub fn inputs(self) -> &'static [&'static str] {
        match self {
            Self::Yaml => &["cluster.yaml", "nodes.yaml"],
            Self::EarlyToml | Self::Toml | Self::Starter => &["cluster.toml"],
        }
    }

    /// The private key with which Flux reads the repository. The public one has `.pub` after this name.
    pub fn deploy_key(self) -> &'static str {
        match self {
            Self::Yaml | Self::EarlyToml => "github-deploy.key",
            Self::Toml | Self::Starter => "deploy.key",
        }
    }

    /// The token for the webhook of Flux.
    pub fn webhook_token(self) -> &'static str {
        match self {
            Self::Yaml | Self::EarlyToml => "github-push-token.txt",
            Self::Toml | Self::Starter => "flux-webhook-token.txt",
        }
    }

    /// The folder of the template.
    pub(crate) fn folder(self) -> &'static str {
        match self {
            Self::Yaml => "templates",
            Self::EarlyToml | Self::Toml | Self::Starter => "template",
        }
    }

    /// The template's Python plugin, which is read but never run.
    pub(crate) fn plugin(self) -> String {
        format!("{}/scripts/plugin.py", self.folder())
    }

    /// The files in which the template may declare its fields.
    pub(crate) fn schemas(self) -> &'static [&'static str] {
        match self {
            Self::Yaml => &[
                ".taskfiles/template/resources/cluster.schema.cue",
                ".taskfiles/template/resources/nodes.schema.cue",
            ],
            Self::EarlyToml | Self::Toml => &[TOML_SCHEMA, VALIDATOR],
            Self::Starter => &[],
        }
    }
}
