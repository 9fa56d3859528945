//! Decides whether a device belongs to a Machine, and to no other. No I/O.

use http::Uri;
use nico_api::Machine;
use nico_api::machine::Power;
use nico_terminal::text::printable;

use crate::error::Error;

/// The UUID that many boards with AMI firmware share, in each byte order.
const PLACEHOLDER: &str = "03000200040005000006000700080009";

/// The IDs of a computer, as its BMC or its operating system reports them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Identity {
    uuid: Option<String>,
    serial: Option<String>,
}

impl Identity {
    /// Ignores the values that vendors leave in place of real ones.
    pub(crate) fn new(uuid: Option<&str>, serial: Option<&str>) -> Self {
        let is_uuid = |it: &String| {
            it.len() == 32
                && it.chars().any(|it| !"0f".contains(it))
                && !is_same_uuid(it, PLACEHOLDER)
        };
        let is_serial =
            |it: &&str| it.contains(|it| ('1'..='9').contains(&it)) && !it.contains("123456789");
        Self {
            uuid: uuid.map(digits).filter(is_uuid),
            serial: serial
                .filter(is_serial)
                .map(|it| printable(&format!("{:.128}", it.trim()))),
        }
    }

    /// Checks that this identity of a BMC is that of the machine.
    pub(crate) fn check(&self, machine: &Machine) -> Result<(), Error> {
        let host = Self::new(machine.facts().system_uuid(), machine.facts().serial());
        let declared = machine
            .spec
            .power
            .as_ref()
            .and_then(|it| it.identity.as_ref());
        let own = self
            .uuid
            .as_deref()
            .or(self.serial.as_deref())
            .unwrap_or("unknown");
        let (bmc, host) = match (
            declared,
            self.uuid.as_ref().zip(host.uuid.as_ref()),
            self.serial.as_ref().zip(host.serial.as_ref()),
        ) {
            (Some(declared), ..) if Some(declared) == self.serial.as_ref() => return Ok(()),
            (Some(declared), ..) => (own, declared),
            (_, Some((bmc, host)), _) | (.., Some((bmc, host))) => (&**bmc, host),
            _ => return Err(Error::Unverified(own.to_owned())),
        };
        match bmc.eq_ignore_ascii_case(host) || is_same_uuid(&digits(bmc), &digits(host)) {
            true => Ok(()),
            false => Err(Error::WrongMachine {
                bmc: bmc.to_owned(),
                host: host.clone(),
            }),
        }
    }
}

pub(crate) fn digits(text: &str) -> String {
    text.to_lowercase()
        .chars()
        .filter(char::is_ascii_hexdigit)
        .collect()
}

/// SMBIOS reverses the bytes of the first three groups, IPMI all of them, and BMCs follow either or neither.
fn is_same_uuid(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| Vec::from_iter(it.as_bytes().chunks(2)));
    let is_mixed = || {
        [3, 2, 1, 0, 5, 4, 7, 6]
            .into_iter()
            .chain(8..16)
            .map(|it| &one[it])
            .eq(&other)
    };
    one.len() == 16 && (one == other || one.iter().rev().eq(&other) || is_mixed())
}

/// A text that two Machines share if they have the same outlet. The systems of one BMC differ in their identity.
pub(crate) fn outlet(machine: &Machine) -> Option<String> {
    let power = machine.spec.power.as_ref()?;
    Some(match &**power {
        Power {
            redfish: Some(it),
            identity,
            ..
        } => format!("{} {identity:?}", normalized(&it.address)?),
        Power { http: Some(it), .. } => normalized(&it.off_url)?,
        Power { ipmi: Some(it), .. } => {
            format!("{} {}", it.host.to_lowercase(), it.port.unwrap_or(623))
        }
        _ => digits(&power.wake_on_lan.as_ref()?.mac_address),
    })
}

fn normalized(url: &str) -> Option<String> {
    let url: Uri = url.to_lowercase().replace('+', "%20").parse().ok()?;
    let mut query = Vec::from_iter(
        url.query()
            .unwrap_or_default()
            .split('&')
            .filter(|it| !it.contains('{')),
    );
    query.sort_unstable();
    let port = url.port_u16().filter(|it| ![80, 443].contains(it));
    Some(format!(
        "{} {port:?} {} {query:?}",
        url.host()?,
        url.path().trim_end_matches('/')
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{UUID, machine};

    #[test]
    fn a_bmc_has_to_report_the_ids_of_its_host() {
        for (uuid, serial, expected) in [
            (UUID, "other1", "Ok"),
            ("33221100-5544-7766-8899-AABBCCDDEEFF", "", "Ok"),
            ("ff ee dd cc bb aa 99 88 77 66 55 44 33 22 11 00", "", "Ok"),
            (
                "00112233-4455-6677-8899-aabbccddffee",
                "S42",
                "WrongMachine",
            ),
            (PLACEHOLDER, "S42", "Ok"),
            ("", "S43", "WrongMachine"),
            (PLACEHOLDER, "Default string", "Unverified"),
        ] {
            let result = format!(
                "{:?}",
                Identity::new(Some(uuid), Some(serial)).check(&machine())
            );
            assert!(result.contains(expected), "{uuid}: {result}");
        }
    }

    #[test]
    fn an_outlet_is_recognized_in_another_spelling() {
        let one = normalized("http://plug/cm?cmnd=Power1%20Off").unwrap();
        assert_eq!(
            normalized("http://PLUG:80/cm?password={password}&cmnd=power1+off").unwrap(),
            one
        );
        assert_ne!(normalized("http://plug/cm?cmnd=Power2%20Off").unwrap(), one);
    }
}
