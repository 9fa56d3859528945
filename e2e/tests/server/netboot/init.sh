#!/bin/busybox sh
# shellcheck shell=dash
# The first process of the test's installer. It needs the same files from the appended archive as the real one.
set -eu
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /root/.ssh /etc/ssh /etc/dropbear
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
exec >/dev/ttyS0 2>&1

grep -q 'init=/nix/store/installer/init root=fstab' /proc/cmdline
cp ssh/authorized_keys /root/.ssh
cp ssh/ssh_host_* /etc/ssh
cp ./*.json /root
hostname "$(sed 's/.*systemd.hostname=\([^ ]*\).*/\1/' /proc/cmdline)"
printf 'ID=nixos\nVARIANT_ID=installer\n' >/etc/os-release
echo 'root:x:0:0::/root:/bin/sh' >/etc/passwd
chmod 755 /

while read -r module; do
  insmod "/modules/$module".ko* || true
done </modules/order
ip link set lo up
# The last card is in the server's network.
for card in /sys/class/net/eth*; do card=${card##*/}; done
ip link set "$card" up
cat >/bin/configure <<'END'
#!/bin/sh
[ "$1" != bound ] || ip address add "$ip/$mask" dev "$interface"
END
chmod +x /bin/configure
# Like an installer with a systemd before 256, this has another client identifier than the firmware, and so gets another address.
udhcpc -qf -i "$card" -s /bin/configure -x 0x3d:ff0102
echo "screen: $(hostname)"
exec dropbear -FER
