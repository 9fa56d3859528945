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
busybox mount -t ext4 /dev/vda2 /sysroot
for link in booted current; do busybox ln -s "${system%/init}" "/run/$link-system"; done
busybox rm -f /run/systemd/ask-password/ask.vm
systemctl --no-block start initrd-cleanup.service
