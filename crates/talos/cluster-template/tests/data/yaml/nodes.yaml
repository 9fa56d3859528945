---
nodes:
  - name: one
    address: 192.168.1.11
    controller: true
    disk: /dev/sda
    mac_addr: "02:00:00:00:00:01"
    schematic_id: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
