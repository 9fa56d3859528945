//! Decides whether a device is that of a Machine. No I/O.

use nico_api::Machine;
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

/// Checks that the plug at an address has the ID that is declared or pinned. A MAC address may have any spelling.
pub(crate) fn check_id(
    address: &str,
    reported: Option<&str>,
    expected: Option<&str>,
) -> Result<(), Error> {
    let plain = |id: &str| id.to_lowercase().replace([':', '-', ' '], "");
    Err(Error::Other(match (reported, expected) {
        (None, Some(expected)) => {
            format!("the plug at {address} reports no ID, but should have {expected}")
        }
        (Some(id), Some(expected)) if plain(id) != plain(expected) => format!(
            "the plug at {address} is {id} instead of {expected}; correct its address, or set its id if you have replaced it"
        ),
        _ => return Ok(()),
    }))
}

fn digits(text: &str) -> String {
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
}
