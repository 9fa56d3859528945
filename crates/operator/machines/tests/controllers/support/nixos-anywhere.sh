#!/bin/sh
# Stands in for nixos-anywhere: takes the options that the real one documents and are used here,
# connects as it does, and changes the host as it does, but for disks, of which a host made of
# namespaces has none.
#
# Files beside it: `runs` counts its starts, `ssh` is what ran as ssh, `fail` makes it fail,
# `impostor` replaces the host key on the way, `hold` names a point at which it stops.
set -eu
here=$(dirname "$0")
flake='' disko='' system='' host='' extra='' build_on=auto settings=compress=true
port=22 key='' key_file=''
while [ $# -gt 0 ]; do
  case $1 in
    --store-paths) disko=$(readlink -f "$2") system=$(readlink -f "$3"); shift 2 ;;
    --flake) flake=$2; shift ;;
    --build-on) build_on=$2; shift ;;
    --ssh-store-setting) settings="$settings&$2=$3"; shift 2 ;;
    --target-host) host=$2; shift ;;
    --ssh-port) port=$2; shift ;;
    --kexec) shift ;;
    --disk-encryption-keys) key_file=$2 key=$3; shift 2 ;;
    --extra-files) extra=$2; shift ;;
    --copy-host-keys | --no-substitute-on-destination) ;;
    *) echo "unknown option $1" >&2; exit 1 ;;
  esac
  shift
done
echo "$host" >>"$here/runs"
case $build_on in
  auto) cat "$system/system" >/dev/null ;;
  local | remote) ;;
  *) echo "aborted: Unknown mode : $build_on" >&2; exit 1 ;;
esac
if [ -n "$flake" ]; then
  # The real one would build the flake here, whatever store paths it has.
  [ "$build_on" = remote ]
elif [ ! -e "$disko" ] || [ ! -e "$system" ]; then
  echo "aborted: $disko and $system must be existing store-paths" >&2
  exit 1
fi
cat "$(command -v ssh)" >"$here/ssh"
options="-p $port -o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no"

remote() {
  # shellcheck disable=SC2086
  ssh $options "$host" "$@"
}

upload() {
  NIX_SSHOPTS=$options nix --extra-experimental-features 'nix-command flakes' copy \
    --no-check-sigs --to "ssh-ng://$host?$settings" "$1"
}

build() {
  NIX_SSHOPTS=$options nix --extra-experimental-features 'nix-command flakes' build --no-link --json \
    "${flake%#*}#nixosConfigurations.\"${flake#*#}\".config.system.build.$1" \
    --eval-store auto --store "ssh-ng://$host?$settings" | sed 's/.*"out":"\([^"]*\)".*/\1/' | grep /nix/store
}

point() {
  if [ -e "$here/hold" ] && [ "$(cat "$here/hold")" = "$1" ]; then
    touch "$here/$1"
    while [ -e "$here/hold" ]; do sleep 0.05; done
  fi
}

echo "### Uploading install SSH keys ###"
point before-login
# As long as it takes, as the real one does.
until remote true; do sleep 0.1; done

echo "### Gathering machine facts ###"
remote true
[ -z "$key" ] || remote "umask 077; cat >$key_file" <"$key"
point before-disk
if [ -z "$disko" ]; then disko=$(build diskoScript); else upload "$disko"; fi

echo "### Formatting hard drive with disko ###"
remote "$disko"
point after-disk
if [ -e "$here/fail" ]; then
  echo "no space left on /dev/vda" >&2
  exit 1
fi
if [ -e "$here/impostor" ]; then
  remote 'rm /etc/ssh/ssh_host_ed25519_key &&
    ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/ssh_host_ed25519_key && kill -HUP 1'
  # Until sshd begins anew it shows the old key, and for a moment nobody answers.
  : >"$here/said"
  until grep -q 'Host key verification failed' "$here/said"; do
    remote true 2>"$here/said" || sleep 0.05
  done
  cat "$here/said" >&2
  exit 255
fi

echo "### Uploading the system closure ###"
if [ -z "$system" ]; then system=$(build toplevel); else upload "$system"; fi
tar -C "$extra" -cpf- . | remote 'tar -C / -xf- --no-same-owner'

echo "### Installing NixOS ###"
remote "nix-env -p /nix/var/nix/profiles/system --set $system"

echo "### Rebooting ###"
# From here on the machine shows the host key of the installed system.
remote 'rm /etc/ssh/ssh_host_ed25519_key &&
  ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/ssh_host_ed25519_key && touch /var/reboot'
while remote test -e /var/reboot; do sleep 0.05; done 2>/dev/null
point after-reboot
