//! Simulates a network card with iPXE, and the first steps of the NixOS installer, on a running host.
//!
//! The firmware has another address than the system, as it does with a router that leases by client identifier.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use dhcproto::v4::{DhcpOption, Message, MessageType, UnknownOption};
use dhcproto::{Decodable, Encodable};
use flate2::read::GzDecoder;
use socket2::{Domain, Socket, Type};

use super::{INITRD_BYTES, KERNEL};
use crate::command::{CommandError, run};

/// The difference between the last numbers of the firmware's address and the system's.
const ADDRESS_OFFSET: u8 = 100;

const OFFER_TIMEOUT: Duration = Duration::from_millis(500);

/// Why a host has not booted from the network.
#[derive(Debug, thiserror::Error)]
pub enum FirmwareError {
    /// No server has offered a file.
    #[error("no boot offer")]
    NoOffer,
    /// A script or a file does not lead to a running installer.
    #[error("cannot boot: {0}")]
    Boot(String),
    /// The network or a file of the host failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A program failed.
    #[error(transparent)]
    Command(#[from] CommandError),
}

/// Asks for a boot offer up to `attempts` times, and boots. Afterwards, root accepts the key in the initrd, and the host
/// has the name on the kernel's command line.
///
/// # Errors
/// [`FirmwareError`].
pub fn boot(attempts: u32) -> Result<(), FirmwareError> {
    let mac = fs::read_to_string("/sys/class/net/eth0/address")?;
    let addresses = run("ip", &["-4", "-brief", "address", "show", "eth0"])?;
    let own: Option<Ipv4Addr> = addresses.split([' ', '/']).find_map(|it| it.parse().ok());
    let own = own.ok_or_else(|| failure("the host has no address"))?;
    let dhcp = Dhcp::open(mac.trim())?;
    let offer = (0..attempts).find_map(|_| dhcp.discover().transpose());
    let url = offer.ok_or(FirmwareError::NoOffer)??;

    let [a, b, c, number] = own.octets();
    let leased = Ipv4Addr::new(a, b, c, number + ADDRESS_OFFSET);
    let address = |verb| {
        run(
            "ip",
            &["address", verb, &format!("{leased}/24"), "dev", "eth0"],
        )
    };
    address("add")?;
    let loaded = run_scripts(url, mac.trim(), leased);
    address("delete")?;
    let (command_line, initrd) = loaded?;
    start_installer(&command_line, &initrd)?;
    Ok(dhcp.send(
        MessageType::Request,
        vec![DhcpOption::RequestedIpAddress(own)],
    )?)
}

fn failure(cause: impl Into<String>) -> FirmwareError {
    FirmwareError::Boot(cause.into())
}

struct Dhcp {
    socket: UdpSocket,
    mac: Vec<u8>,
}

impl Dhcp {
    fn open(mac: &str) -> io::Result<Self> {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
        socket.bind_device(Some(b"eth0"))?;
        socket.set_broadcast(true)?;
        socket.set_read_timeout(Some(OFFER_TIMEOUT))?;
        socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 68).into())?;
        let mac = mac.split(':').flat_map(|it| u8::from_str_radix(it, 16));
        Ok(Self {
            socket: socket.into(),
            mac: mac.collect(),
        })
    }

    fn send(&self, kind: MessageType, mut options: Vec<DhcpOption>) -> io::Result<()> {
        options.push(DhcpOption::MessageType(kind));
        let mut message = Message::default();
        message
            .set_chaddr(&self.mac)
            .set_opts(options.into_iter().collect());
        message.set_flags(message.flags().set_broadcast());
        let packet = message.to_vec().map_err(io::Error::other)?;
        self.socket
            .send_to(&packet, (Ipv4Addr::BROADCAST, 67))
            .map(drop)
    }

    /// Returns the URL of the first offer that has one.
    fn discover(&self) -> io::Result<Option<String>> {
        let raw = |code: u8, data: &[u8]| {
            DhcpOption::Unknown(UnknownOption::new(code.into(), data.to_vec()))
        };
        let options = vec![
            DhcpOption::ClassIdentifier(b"PXEClient:Arch:00000:UNDI:002001".to_vec()),
            DhcpOption::UserClass(b"iPXE".to_vec()),
            raw(93, &[0, 0]),
            // HTTP and bzImage.
            raw(175, &[0x13, 1, 1, 0x18, 1, 1]),
        ];
        self.send(MessageType::Discover, options)?;
        let (start, mut packet) = (Instant::now(), [0; 1500]);
        while start.elapsed() < OFFER_TIMEOUT
            && let Ok(length) = self.socket.recv(&mut packet)
        {
            let offer = Message::from_bytes(&packet[..length])
                .ok()
                .filter(|it| it.chaddr() == self.mac);
            let file =
                offer.and_then(|it| Some(it.fname_str()?.ok()?.trim_end_matches('\0').to_owned()));
            if let Some(url) = file.filter(|it| it.starts_with("http://")) {
                return Ok(Some(url));
            }
        }
        Ok(None)
    }
}

/// Runs iPXE scripts until one boots, and returns the kernel's command line and the initrd.
fn run_scripts(
    mut url: String,
    mac: &str,
    address: Ipv4Addr,
) -> Result<(String, Vec<u8>), FirmwareError> {
    let (mut command_line, mut initrd) = (None, None);
    'scripts: loop {
        let script = String::from_utf8_lossy(&get(&url, address)?).into_owned();
        let lines = script
            .strip_prefix("#!ipxe\n")
            .ok_or_else(|| failure(&script))?
            .lines();
        for line in lines.map(|it| {
            it.replace("${netX/mac}", mac)
                .replace("${buildarch}", "i386")
        }) {
            match Vec::from_iter(line.split(' '))[..] {
                ["echo", ..] => {}
                ["sleep", _] => std::thread::sleep(OFFER_TIMEOUT),
                ["chain", .., next] => {
                    // The host has no SMBIOS, so the other variables are empty.
                    url = next
                        .split(['{', '}'])
                        .step_by(2)
                        .map(|it| it.trim_end_matches('$'))
                        .collect();
                    continue 'scripts;
                }
                ["kernel", "--name", _, file, ref words @ ..] if get(file, address)? == KERNEL => {
                    command_line = Some(words.join(" "));
                }
                ["initrd", "--name", "initrd", file] => initrd = Some(get(file, address)?),
                ["boot", ..] => return command_line.zip(initrd).ok_or_else(|| failure(&script)),
                _ => break,
            }
        }
        return Err(failure(script));
    }
}

fn get(url: &str, from: Ipv4Addr) -> Result<Vec<u8>, FirmwareError> {
    let parts = url
        .strip_prefix("http://")
        .and_then(|it| it.split_once('/'));
    let parts = parts.and_then(|(server, path)| Some((server.parse::<SocketAddrV4>().ok()?, path)));
    let (server, path) = parts.ok_or_else(|| failure(url))?;
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddrV4::new(from, 0).into())?;
    socket.connect(&server.into())?;
    let (mut stream, mut response) = (TcpStream::from(socket), Vec::new());
    write!(
        stream,
        "GET /{path} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n\r\n"
    )?;
    stream.read_to_end(&mut response)?;
    let end = response.windows(4).position(|it| it == b"\r\n\r\n");
    let end = end.filter(|_| response.starts_with(b"HTTP/1.1 200"));
    Ok(response.split_off(end.ok_or_else(|| failure(format!("{url} is missing")))? + 4))
}

/// Stops where the real installer would: without its parameters, or without a file of each kind that it copies.
fn start_installer(command_line: &str, initrd: &[u8]) -> Result<(), FirmwareError> {
    let parameters =
        BTreeMap::from_iter(command_line.split(' ').filter_map(|it| it.split_once('=')));
    let mut archive = GzDecoder::new(initrd.get(INITRD_BYTES as usize..).unwrap_or_default());
    let mut files = BTreeMap::new();
    loop {
        let mut entry = cpio::NewcReader::new(archive)?;
        if entry.entry().is_trailer() {
            break;
        }
        let mut content = String::new();
        entry.read_to_string(&mut content)?;
        files.insert(entry.entry().name().to_owned(), content);
        archive = entry.finish()?;
    }
    let has = |holds: fn(&str) -> bool| files.keys().any(|it| holds(it));
    let has_files = has(|it| it == "ssh")
        && has(|it| it.starts_with("ssh/ssh_host_"))
        && has(|it| it.ends_with(".json"));
    if !has_files || !parameters.contains_key("init") || parameters.get("root") != Some(&"fstab") {
        return Err(failure(format!("{command_line} with {:?}", files.keys())));
    }
    if let Some(name) = parameters.get("systemd.hostname") {
        run("hostname", &[name])?;
    }
    fs::create_dir_all("/root/.ssh")?;
    Ok(fs::write(
        "/root/.ssh/authorized_keys",
        files.remove("ssh/authorized_keys").unwrap_or_default(),
    )?)
}
