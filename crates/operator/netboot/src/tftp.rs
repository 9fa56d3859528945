//! The packets of a read-only TFTP server (RFC 1350), with the options for block size and file size (RFC 2347 to 2349).

use bytes::Bytes;

const READ: u16 = 1;
const WRITE: u16 = 2;
const DATA: u16 = 3;
const ACK: u16 = 4;
const ERROR: u16 = 5;
const OPTIONS: u16 = 6;

const DEFAULT_BLOCK_SIZE: usize = 512;

/// The largest block that fits into one Ethernet frame, also with a VLAN tag or in a tunnel.
const MAX_BLOCK_SIZE: usize = 1428;

/// The answer to the first packet of a client.
#[derive(Debug)]
pub(crate) enum Answer {
    Transfer(Transfer),
    Error(Vec<u8>),
}

/// A file on its way to a client.
#[derive(Debug)]
pub(crate) struct Transfer {
    file: Bytes,
    block_size: usize,
    /// The options that are confirmed, in their encoding.
    options: String,
}

/// What a client says during a transfer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    Received(u16),
    /// UEFI ends a transfer when it has learned the size of the file.
    Ended,
}

/// Answers a request with the file that `find` returns for its name. `None` if the packet is no request.
pub(crate) fn answer(packet: &[u8], find: impl FnOnce(&str) -> Option<Bytes>) -> Option<Answer> {
    let (operation, rest) = packet.split_first_chunk()?;
    let error = |code: u16, text: &str| {
        Answer::Error(
            [
                &ERROR.to_be_bytes(),
                &code.to_be_bytes(),
                text.as_bytes(),
                b"\0",
            ]
            .concat(),
        )
    };
    match u16::from_be_bytes(*operation) {
        READ => {}
        WRITE => return Some(error(2, "read-only")),
        _ => return None,
    }
    let text = String::from_utf8_lossy(rest);
    let words = Vec::from_iter(text.split('\0'));
    let [name, mode, options @ ..] = &words[..] else {
        return None;
    };
    let Some(file) = find(name.trim_start_matches('/')) else {
        return Some(error(1, "not found"));
    };
    if !mode.eq_ignore_ascii_case("octet") {
        return Some(error(0, "use the mode octet"));
    }
    let option = |name: &str| {
        let (pairs, _) = options.as_chunks();
        let found = pairs.iter().find(|[key, _]| key.eq_ignore_ascii_case(name));
        found.map(|[_, value]| *value)
    };
    let block_size = option("blksize")
        .and_then(|it| it.parse().ok())
        .filter(|it| *it >= 8)
        .map(|it| MAX_BLOCK_SIZE.min(it));
    let confirmed = [
        block_size.map(|size| format!("blksize\0{size}\0")),
        option("tsize").map(|_| format!("tsize\0{}\0", file.len())),
    ];
    Some(Answer::Transfer(Transfer {
        block_size: block_size.unwrap_or(DEFAULT_BLOCK_SIZE),
        options: confirmed.into_iter().flatten().collect(),
        file,
    }))
}

impl Transfer {
    /// The packets to send, each with the block number that acknowledges it.
    pub(crate) fn packets(&self) -> impl Iterator<Item = (u16, Vec<u8>)> {
        let options = (
            0,
            [&OPTIONS.to_be_bytes(), self.options.as_bytes()].concat(),
        );
        // A short block ends the file.
        let end = self
            .file
            .len()
            .is_multiple_of(self.block_size)
            .then_some(&[][..]);
        let numbers = (0..=u16::MAX).cycle().skip(1);
        let blocks = numbers.zip(self.file.chunks(self.block_size).chain(end));
        let blocks = blocks.map(|(number, block)| {
            (
                number,
                [&DATA.to_be_bytes(), &number.to_be_bytes(), block].concat(),
            )
        });
        (!self.options.is_empty())
            .then_some(options)
            .into_iter()
            .chain(blocks)
    }
}

impl Reply {
    pub(crate) fn parse(packet: &[u8]) -> Option<Self> {
        let (operation, rest) = packet.split_first_chunk()?;
        match u16::from_be_bytes(*operation) {
            ACK => Some(Self::Received(u16::from_be_bytes(*rest.first_chunk()?))),
            ERROR => Some(Self::Ended),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The packets that a request gets if the only file is `a`, which has `length` bytes.
    fn packets(request: &[u8], length: usize) -> Vec<Vec<u8>> {
        match answer(request, |name| {
            (name == "a").then(|| vec![7; length].into())
        }) {
            Some(Answer::Transfer(transfer)) => transfer.packets().map(|it| it.1).collect(),
            Some(Answer::Error(packet)) => vec![packet],
            None => vec![],
        }
    }

    #[test]
    fn options_are_confirmed_and_a_short_block_ends_the_file() {
        for (request, length, options, blocks) in [
            ("a|octet|", 600, "", &[512, 88][..]),
            ("/a|OCTET|", 512, "", &[512, 0]),
            (
                "a|octet|tsize|0|BlkSize|1468|windowsize|4|",
                1500,
                "blksize|1428|tsize|1500|",
                &[1428, 72],
            ),
            ("a|octet|blksize|0|blksize|", 0, "", &[0]),
        ] {
            let mut sent = packets(
                format!("\0\x01{}", request.replace('|', "\0")).as_bytes(),
                length,
            );
            if !options.is_empty() {
                assert_eq!(
                    sent.remove(0),
                    format!("\0\x06{}", options.replace('|', "\0")).as_bytes()
                );
            }
            assert_eq!(
                Vec::from_iter(sent.iter().map(|it| it.len() - 4)),
                blocks,
                "{request}"
            );
            assert_eq!(sent[0][..4], [0, 3, 0, 1]);
        }
    }

    #[test]
    fn other_names_and_writes_are_refused() {
        for name in ["../a", "a/", "./a", "/etc/passwd", "A", "", "autoexec.ipxe"] {
            assert_eq!(
                packets(format!("\0\x01{name}\0octet\0").as_bytes(), 1),
                [b"\0\x05\0\x01not found\0"]
            );
        }
        assert_eq!(
            packets(b"\0\x02a\0octet\0", 1),
            [b"\0\x05\0\x02read-only\0"]
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 20_000, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_request_gets_the_whole_file_an_error_or_nothing(
            request in proptest::string::bytes_regex(r"(?s-u)\x00[\x00-\x06](a|.{0,4})\x00(octet|.{0,4})(\x00(blksize|tsize|-?[0-9]{0,22}|.{0,4})){0,6}").unwrap(),
            length in 0..3000_usize,
        ) {
            Reply::parse(&request);
            let sent = packets(&request, length);
            let blocks = Vec::from_iter(sent.iter().filter_map(|it| it.strip_prefix(&[0, 3])));
            prop_assert!(sent.iter().all(|it| it.len() <= MAX_BLOCK_SIZE + 4));
            if !blocks.is_empty() {
                prop_assert_eq!(blocks.iter().map(|it| it.len() - 2).sum::<usize>(), length);
            }
        }
    }
}
