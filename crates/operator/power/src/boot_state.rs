//! Reads whether a plug supplies power after its own restart, from the kinds of plugs that tell.

use nico_api::machine::Plug;

use crate::answer::BootState;
use crate::error::Error;
use crate::plug::{read_field, with_command};
use crate::web::Web;

/// The setting of one kind of plug.
struct Setting {
    url: String,
    field: &'static str,
    unsafe_values: &'static [&'static str],
    /// The value of a field that the device omits, and another field that shows that it has answered.
    default: Option<(&'static str, &'static str)>,
    /// The safe value, as the manual has it.
    remedy: &'static str,
}

/// The settings that a plug with this URL may have. The second generation of Shelly also answers the URLs of the first.
fn settings(state_url: &str) -> Vec<Setting> {
    let shelly = (state_url.split_once("/relay/")).or_else(|| {
        Some((
            state_url.split_once("/rpc/")?.0,
            state_url.split_once("id=")?.1,
        ))
    });
    if let Some((base, rest)) = shelly {
        let relay = String::from_iter(rest.chars().take_while(char::is_ascii_digit));
        return vec![
            Setting {
                url: format!("{base}/rpc/Switch.GetConfig?id={relay}"),
                field: "initial_state",
                unsafe_values: &["off", "match_input"],
                default: None,
                remedy: "restore_last",
            },
            Setting {
                url: format!("{base}/settings/relay/{relay}"),
                field: "default_state",
                unsafe_values: &["off", "switch"],
                default: None,
                remedy: "last",
            },
        ];
    }
    if let Some(guest) =
        (state_url.strip_suffix("/status/current")).filter(|it| it.contains("/api2/json/"))
    {
        return vec![Setting {
            url: format!("{guest}/config"),
            field: "data.onboot",
            unsafe_values: &["0"],
            default: Some(("0", "data.digest")),
            remedy: "1",
        }];
    }
    Vec::from_iter(with_command(state_url, "PowerOnState").map(|url| Setting {
        url,
        field: "PowerOnState",
        unsafe_values: &["0", "2"],
        default: None,
        remedy: "3",
    }))
}

pub(crate) async fn read(web: &Web, plug: &Plug) -> BootState {
    for setting in settings(&plug.state_url) {
        let Setting { field, remedy, .. } = setting;
        match value_of(web, plug, &setting).await {
            Ok(Some(value)) if setting.unsafe_values.contains(&&*value) => {
                return BootState::Unsafe(format!(
                    "its {field} is {value}, and should be {remedy}"
                ));
            }
            Ok(Some(_)) => break,
            Ok(None) => {}
            Err(_) => return BootState::Unread,
        }
    }
    BootState::NoneUnsafe
}

async fn value_of(web: &Web, plug: &Plug, setting: &Setting) -> Result<Option<String>, Error> {
    let value = read_field(web, plug, &setting.url, setting.field).await?;
    let (None, Some((default, other_field))) = (&value, setting.default) else {
        return Ok(value);
    };
    let answer = read_field(web, plug, &setting.url, other_field).await?;
    Ok(answer.map(|_| default.to_owned()))
}
