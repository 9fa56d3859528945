# shellcheck shell=sh
# The LUKS volumes that a host unlocks by itself, with Clevis or with systemd's TPM token.

tpm_plugin=/run/current-system/systemd/lib/cryptsetup/libcryptsetup-token-systemd-tpm2.so

# Prints the device below each open LUKS volume. Kubernetes unlocks its own volumes.
luks_devices() {
  for volume in /sys/block/*/dm/uuid; do
    [ -e "$volume" ] || continue
    read -r uuid <"$volume"
    case $uuid in
    *-pvc-* | *-luks-rbd-* | *-block-dmcrypt) ;;
    CRYPT-LUKS*) for lower in "${volume%/dm/uuid}"/slaves/*; do echo "/dev/${lower##*/}"; done ;;
    esac
  done
}

# usage: unlock_method DEVICE
# Prints clevis, tpm or passphrase. A token that cannot be tested here counts as none.
unlock_method() {
  tokens=$(timeout 10 cryptsetup luksDump --dump-json-metadata "$1" 2>/dev/null | tr -d ' \t\n')
  has_token() { echo "$tokens" | grep -qE "$1"; }
  if has_token '"type":"clevis"' && command -v clevis >/dev/null; then
    echo clevis
  # PCRs 11 and 15 change during the boot, so that only the initrd can unlock.
  elif has_token '"type":"systemd-tpm2"' && [ -e "$tpm_plugin" ] && ! has_token '"tpm2.(pin|pcrlock)":true|pcrs":\[[0-9,]*1[15]'; then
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
    bindings=$(clevis luks list -d "$1")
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
