#!/bin/sh
# Prints the system that a sandbox host boots, in the place of GRUB, the kernel and systemd 256.
set -eu
line() { grep -E '^ *linux ' /boot/grub/grub.cfg | sed -n "$1p"; }
system() { line "$1" | sed 's|.* init=\([^ ]*\)/init .*|\1|'; }

entry=1
if grep -qx nico_trial=1 /boot/grub/grubenv && line '$' | grep -q nico-trial && [ ! -e /boot/read-only ]; then
  grub-editenv /boot/grub/grubenv set nico_trial=
  entry='$'
fi
if grep -q panics "$(system "$entry")/kernel"; then
  echo "$entry" >>/boot/panics
  # Without this parameter, the host stays down.
  line "$entry" | grep -q ' panic=5 '
  entry=1
fi
mkdir -p /run/systemd/system/multi-user.target.wants
cd /run/systemd/system
for parameter in $(line "$entry"); do
  case $parameter in
  systemd.set_credential_binary=*)
    unit=${parameter#*extra-unit.}
    echo "${unit#*:}" | base64 -d >"${unit%%:*}"
    ;;
  systemd.wants=*) ln -s "../${parameter#*=}" multi-user.target.wants ;;
  esac
done
system "$entry"
