//! The settings with which a user's own dnsmasq sends machines to NICO.

use std::fmt::Write;
use std::net::Ipv4Addr;

use crate::platform::Loader;

pub(crate) fn settings(address: Ipv4Addr, port: u16) -> String {
    let url = format!("http://{address}:{port}/boot");
    let mut lines = format!(
        "# Network boot from the NICO server at {address}\n\
         dhcp-userclass=set:nico-ipxe,iPXE\n\
         dhcp-boot=tag:nico-ipxe,{url}/ipxe,,{address}\n"
    );
    for loader in Loader::ALL {
        let ((pxe, http), name) = (loader.firmwares(), loader.name());
        for firmware in pxe.iter().chain(http) {
            let tag = format!("nico-{firmware}");
            let (tags, is_http) = (format!("tag:{tag},tag:!nico-ipxe"), http.contains(firmware));
            let file = if is_http {
                format!("{url}/{name}")
            } else {
                name.to_owned()
            };
            writeln!(lines, "dhcp-match=set:{tag},option:client-arch,{firmware}\ndhcp-boot={tags},{file},,{address}").ok();
            if is_http {
                writeln!(lines, "dhcp-option-force={tags},60,HTTPClient").ok();
            }
        }
    }
    lines
}
