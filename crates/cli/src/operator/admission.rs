//! The settings of the admission webhook.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use nico_admission::Settings;

#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// Refuse invalid gates and windows when they are applied, by serving this ValidatingWebhookConfiguration. The
    /// operator sets its `caBundle`, and keeps the certificate in the Secret NAME-tls.
    #[arg(long, env = "NICO_ADMISSION_WEBHOOK", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    admission_webhook: Option<String>,
    /// Port on which the webhook serves `/validate` over HTTPS.
    #[arg(long, env = "NICO_ADMISSION_PORT", value_name = "PORT", default_value_t = 9443, value_parser = clap::value_parser!(u16).range(1..))]
    admission_port: u16,
}

impl Arguments {
    /// Returns `None` if the webhook is off.
    pub(super) fn settings(
        self,
        issuer: nico_admission::Issuer,
        namespace: &str,
    ) -> Option<Settings> {
        Some(Settings {
            issuer,
            configuration: self.admission_webhook?,
            namespace: namespace.to_owned(),
            endpoint: self.admission_port.into(),
        })
    }
}
