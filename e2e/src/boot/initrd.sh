#!/bin/sh
# Mounts the root file system, or handles a failure. The kernel parameters vm.* inject faults.
set -eu
read -r parameters </proc/cmdline
for parameter in $parameters; do
  case $1/$parameter in
  root/init=*) system=${parameter#*=} ;;
  root/vm.hang) busybox sleep 1d ;;
  root/vm.fsck=*) /fsck.slow "${parameter#*=}" ;;
  root/vm.prompt=*)
    busybox install -D /dev/null /run/systemd/ask-password/ask.vm
    busybox sleep "${parameter#*=}"
    ;;
  emergency/boot.panic_on_fail) echo c >/proc/sysrq-trigger ;;
  esac
done
[ "$1" = root ] || busybox sleep 1d
for module in /modules/*; do busybox insmod "$module" || true; done
root=/dev/vda2
if [ -e /usr/sbin/cryptsetup ]; then
  mkdir -p /tmp /run/cryptsetup
  if ip link set eth0 up; then ip address add 192.0.2.2/24 dev eth0; fi
  # As on NixOS, Clevis answers the prompt that a person would see.
  systemd-tty-ask-password-agent --watch --console=/dev/console </dev/console >/dev/console &
  while sleep 1; do /usr/libexec/clevis-luks-askpass -l || true; done 2>/dev/console &
  DM_DISABLE_UDEV=1 systemd-cryptsetup attach root $root none tries=0
  root=/dev/mapper/root
fi
busybox mount -t ext4 $root /sysroot
for link in booted current; do busybox ln -s "${system%/init}" "/run/$link-system"; done
busybox rm -f /run/systemd/ask-password/ask.vm
systemctl --no-block start initrd-cleanup.service
