use dhcproto::Decodable;
use proptest::prelude::*;

use super::*;

const SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 88, 0, 2), 6480);

/// A recorded packet, after a replacement in the hexadecimal digits of its options.
fn edited(name: &str, from: &str, to: &str) -> Vec<u8> {
    let mut lines = include_str!("packets.txt").lines();
    let line = lines
        .find_map(|it| it.strip_prefix(name)?.strip_prefix(' '))
        .unwrap();
    let (header, options) = line.split_once(' ').unwrap();
    assert!(options.contains(from));
    let hex = format!("{header:0<472}63825363{}", options.replacen(from, to, 1));
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    (0..hex.len()).step_by(2).map(byte).collect()
}

fn recorded(name: &str) -> Vec<u8> {
    edited(name, "", "")
}

/// The type, the class, the file, and whether discovery is skipped.
fn answer(packet: &[u8]) -> Option<String> {
    let bytes = Request::parse(packet)?.reply(SERVER)?;
    let (reply, raw) = (
        Message::from_bytes(&bytes).unwrap(),
        borrowed::Message::new(&bytes).unwrap(),
    );
    assert_eq!(
        (reply.yiaddr(), reply.siaddr()),
        (Ipv4Addr::UNSPECIFIED, *SERVER.ip())
    );
    assert_eq!(
        (&bytes[4..8], reply.chaddr()),
        (&packet[4..8], &packet[28..34])
    );
    assert!(reply.opts().get(OptionCode::AddressLeaseTime).is_none());
    assert!((MIN_LENGTH..=576).contains(&bytes.len()));
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let class = text(option(&raw, OptionCode::ClassIdentifier).unwrap());
    let file = text(option(&raw, OptionCode::BootfileName).unwrap_or(raw.fname().to_vec()));
    let skips = option(&raw, OptionCode::VendorExtensions).map_or("", |_| " skip");
    Some(format!(
        "{:?} {class} {file}{skips}",
        reply.opts().msg_type().unwrap()
    ))
}

#[test]
fn each_kind_of_client_is_told_its_next_file() {
    let script = "Offer PXEClient http://10.88.0.2:6480/boot/ipxe skip";
    let bios = "Offer PXEClient undionly.kpxe skip";
    let uefi = |to| edited("uefi-discover", "5d020007", to);
    for (packet, expected) in [
        (recorded("bios-ipxe-discover"), script),
        (recorded("uefi-ipxe-discover"), script),
        // An iPXE without HTTP, as in VirtualBox.
        (edited("bios-ipxe-discover", "130101", "140101"), bios),
        (uefi("5d020000"), bios),
        (uefi("5d020007"), "Offer PXEClient snponly.efi"),
        (uefi("5d020009"), "Offer PXEClient snponly.efi"),
        (uefi("5d02000b"), "Offer PXEClient snponly-arm64.efi"),
        (recorded("uefi-4011"), "Ack PXEClient snponly.efi"),
        (
            recorded("http-discover"),
            "Offer HTTPClient http://10.88.0.2:6480/boot/snponly.efi",
        ),
        (
            edited("http-discover", "5d020010", "5d020013"),
            "Offer HTTPClient http://10.88.0.2:6480/boot/snponly-arm64.efi",
        ),
    ] {
        assert_eq!(answer(&packet).as_deref(), Some(expected));
    }
}

#[test]
fn an_operating_system_a_relay_and_a_32_bit_firmware_get_no_answer() {
    let mut relayed = recorded("uefi-discover");
    relayed[24] = 10;
    let system = edited("uefi-discover", "3c20505845", "3c20646863");
    let old = edited("uefi-discover", "5d020007", "5d020006");
    assert_eq!(
        Request::parse(&old).unwrap().client,
        Some(Client::Unsupported(6))
    );
    for packet in [relayed, system, old] {
        assert_eq!(answer(&packet), None);
    }
}

#[test]
fn a_request_reveals_the_address_of_a_machine() {
    for (name, expected) in [
        ("bios-ipxe-discover", None),
        ("bios-ipxe-request", Some(128)),
        ("uefi-request", Some(129)),
        ("uefi-4011", Some(129)),
        ("uefi-ipxe-request", Some(129)),
        ("http-request", Some(130)),
    ] {
        let address = Request::parse(&recorded(name)).unwrap().address;
        assert_eq!(
            address,
            expected.map(|it| Ipv4Addr::new(10, 88, 0, it)),
            "{name}"
        );
    }
}

#[test]
fn only_an_offer_that_leads_elsewhere_names_another_boot_server() {
    let (own, other) = (*SERVER.ip(), Ipv4Addr::new(10, 88, 0, 9));
    for name in ["bios-ipxe-discover", "uefi-discover", "http-discover"] {
        let offer = Request::parse(&recorded(name))
            .unwrap()
            .reply(SERVER)
            .unwrap();
        assert_eq!(other_boot_server(&offer, own), None);
        assert_eq!(other_boot_server(&offer, other), Some(own));
    }
    let mut lease = Message::default();
    lease
        .set_opcode(Opcode::BootReply)
        .opts_mut()
        .insert(DhcpOption::ServerIdentifier(other));
    assert_eq!(other_boot_server(&lease.to_vec().unwrap(), own), None);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 20_000, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Random bytes rarely get past the header, so recorded packets are damaged instead.
    #[test]
    fn a_damaged_packet_gets_a_valid_answer_or_none(
        name in prop::sample::select(&["bios-ipxe-discover", "uefi-4011", "uefi-ipxe-request", "http-discover"][..]),
        damage in prop::collection::vec((prop_oneof![0..34_usize, 236..400_usize], any::<u8>()), 0..6),
        length in prop_oneof![Just(1500), 0..400_usize],
        tail in prop::collection::vec(any::<u8>(), 0..64),
    ) {
        let mut packet = recorded(name);
        for (at, byte) in damage {
            let at = at % packet.len();
            packet[at] = byte;
        }
        packet.truncate(length);
        packet.extend(tail);
        answer(&packet);
        other_boot_server(&packet, *SERVER.ip());
    }
}
