//! Error messages for texts that are no quantity, address and the like, worded as kube-apiserver
//! does.

use kube_cel::cel::ExecutionError;

use super::evaluation::failure;

/// The letters of suffixes of quantities.
const SUFFIX_LETTERS: &str = "eEinumkKMGTP";

/// The error of a function of the library that did not take `text`, in the words of kube-apiserver.
pub(super) fn reworded(function: &str, text: &str, error: ExecutionError) -> ExecutionError {
    let conversion = "parse error during conversion from string:";
    failure(match function {
        "quantity" => quantity(text).to_owned(),
        "ip" | "ip.isCanonical" if !is_mapped(text) => {
            format!("IP Address {text:?} {conversion} ParseAddr({text:?}): unable to parse IP")
        }
        "cidr" if !text.contains('/') => {
            let network = format!("network address {conversion}");
            format!("{network} {network} netip.ParsePrefix({text:?}): no '/'")
        }
        "url" => format!("URL {conversion} parse {text:?}: invalid URI for request"),
        "semver" if text.split('.').count() < 3 => "No Major.Minor.Patch elements found".to_owned(),
        _ => return error,
    })
}

fn quantity(text: &str) -> &'static str {
    let number = |each: char| each.is_ascii_digit() || matches!(each, '.' | '+' | '-');
    let suffix = text.trim_start_matches(number);
    if suffix.len() < text.len() && suffix.chars().all(|each| SUFFIX_LETTERS.contains(each)) {
        "unable to parse quantity's suffix"
    } else {
        "quantities must match the regular expression \
         '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
    }
}

/// Whether this is an address of version 4 written as one of version 6.
fn is_mapped(text: &str) -> bool {
    let address = text.parse::<std::net::Ipv6Addr>();
    address.is_ok_and(|address| address.to_ipv4_mapped().is_some())
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn texts_are_refused_in_the_words_of_kubernetes() {
        for (source, words) in [
            (
                "quantity('a')",
                "quantities must match the regular expression '^([+-]?[0-9.]+)",
            ),
            ("quantity('1Kii')", "unable to parse quantity's suffix"),
            (
                "ip('a')",
                "IP Address \"a\" parse error during conversion from string: ParseAddr(\"a\"): unable",
            ),
            ("ip('::ffff:1.2.3.4')", "IPv4-mapped"),
            (
                "cidr('a')",
                "network address parse error during conversion from string: network",
            ),
            (
                "url('a')",
                "URL parse error during conversion from string: parse \"a\": invalid URI for request",
            ),
            ("semver('a')", "No Major.Minor.Patch elements found"),
            ("'abc'.charAt(4)", "index out of range: 4"),
            ("'abc'.substring(4)", "index out of range: 4"),
            (
                "'abc'.substring(2, 1)",
                "invalid substring range. start: 2, end: 1",
            ),
        ] {
            let error = value_of(source).unwrap_err().to_string();
            assert!(error.contains(words), "{source}: {error}");
        }
    }
}
