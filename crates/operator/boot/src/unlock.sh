# shellcheck shell=sh
# The LUKS volumes that a host unlocks by itself, with Clevis or with systemd's TPM token.

tpm_plugin=/run/current-system/systemd/lib/cryptsetup/libcryptsetup-token-systemd-tpm2.so

# A new kernel, initrd or command line changes PCRs 4, 8, 9, 12 and 13, and the boot itself 10, 11 and 15.
changing_pcr='([489]|1[01235])([^0-9]|$)'

# Prints the device below each open LUKS volume that the boot needs a person or a token for. Kubernetes unlocks its own volumes.
luks_devices() {
  for volume in /sys/block/*/dm/uuid; do
    [ -e "$volume" ] || continue
    read -r uuid <"$volume"
    case $uuid in
    *-pvc-* | *-luks-rbd-* | *-block-dmcrypt) ;;
    CRYPT-LUKS*)
      opens_later "${uuid#*-*-*-}" ||
        for lower in "${volume%/dm/uuid}"/slaves/*; do echo "/dev/${lower##*/}"; done
      ;;
    esac
  done
}

# usage: opens_later NAME
# Whether a key file or a program opens the volume after the initrd. Only an initrd with systemd tells what it has opened.
opens_later() {
  ! lsblk -nro MOUNTPOINT "/dev/mapper/$1" | grep -qxE '/|/etc|/nix|/nix/store|/usr|/var|/var/lib|/var/log' || return
  case $(awk -v name="$1" '$1 == name { print $3 "," $4 "," }' /etc/crypttab) in
  /* | *,noauto,* | *,nofail,*) return 0 ;;
  ?*) return 1 ;;
  esac
  [ "$(systemctl show --value --property InitRDTimestampMonotonic)" -gt 0 ] &&
    [ "$(systemctl is-active "systemd-cryptsetup@$(systemd-escape "$1").service")" = inactive ]
} </dev/null 2>/dev/null

# usage: clevis_bindings DEVICE
# Prints the bindings that another system can satisfy too.
clevis_bindings() {
  clevis luks list -d "$1" 2>/dev/null | grep -vE "pcr_ids\":\"([0-9]+,)*$changing_pcr"
}

# usage: unlock_method DEVICE
# Prints clevis, tpm or passphrase. A token that cannot be tested here counts as none.
unlock_method() {
  tokens=$(timeout 10 cryptsetup luksDump --dump-json-metadata "$1" 2>/dev/null | tr -d ' \t\n')
  has_token() { echo "$tokens" | grep -qE "$1"; }
  if has_token '"type":"clevis"' && [ -n "$(clevis_bindings "$1" </dev/null)" ]; then
    echo clevis
  elif has_token '"type":"systemd-tpm2"' && [ -e "$tpm_plugin" ] &&
    ! has_token '"tpm2.(pin|pcrlock)":true|pcrs":\[([0-9]+,)*'"$changing_pcr"; then
    echo tpm
  else
    echo passphrase
  fi
}

# Prints passphrase if any volume needs one, automatic if none does, and nothing if there is no volume.
unlocking() {
  case $(luks_devices | while read -r device; do unlock_method "$device"; done) in
  *passphrase*) echo passphrase ;;
  ?*) echo automatic ;;
  esac
}

# usage: test_unlock DEVICE
# Does what the initrd will do, except for opening the volume. Prints the reason if that fails.
test_unlock() {
  case $(unlock_method "$1") in
  clevis)
    bindings=$(clevis_bindings "$1")
    for slot in $(echo "$bindings" | cut -d : -f 1); do
      ! timeout 20 clevis luks pass -d "$1" -s "$slot" | cryptsetup open --test-passphrase --disable-external-tokens --key-slot "$slot" "$1" ||
        return 0
    done
    case $bindings in
    *tang*) echo "Clevis cannot unlock $1; check the Tang servers at$(echo "$bindings" | grep -oE 'https?://[^"]*' | sed 's/^/ /' | tr -d '\n')" ;;
    *) echo "Clevis cannot unlock $1; the TPM may have been cleared or disabled" ;;
    esac
    ;;
  tpm)
    LD_LIBRARY_PATH=${tpm_plugin%/*} timeout 20 cryptsetup open --test-passphrase --token-only "$1" ||
      echo "the TPM does not unlock $1; it may have been cleared, or its PCRs have changed"
    ;;
  esac
} </dev/null 2>/dev/null

# Prints the reason why the next boot would wait for a passphrase, although it should not.
unlock_problem() {
  luks_devices | while read -r device; do test_unlock "$device"; done | sed 1q
}
