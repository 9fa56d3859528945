# shellcheck shell=sh disable=SC2034
# Finds the boot loader, and has it start a system once. The probe of a Machine uses this file too.

# Unlike /var, /nix survives a reboot on every host.
trial=/nix/var/nico/trial
# NixOS removes an entry with such a name whenever it installs the boot loader.
trial_entry=nixos-nico_trial-generation-1-specialisation-trial

# Prints armed, running or failed, or nothing if there is no trial.
trial_phase() {
  [ -s "$trial/boot" ] || return 0
  if [ "$(cat "$trial/boot")" = "$(cat /proc/sys/kernel/random/boot_id)" ]; then
    echo armed
  elif [ "$(readlink -f /run/booted-system)" = "$(cat "$trial/entry")" ]; then
    echo running
  else
    echo failed
  fi
}

# Like trial_phase, but a manual change of the profile ends a trial.
trial_state() {
  [ ! -s "$trial/system" ] || [ "$(cat "$trial/system")" != "$(readlink -f /nix/var/nix/profiles/system)" ] || trial_phase
}

# Prints the reason why a boot may need a person, if there is one.
attended_boot() {
  [ "$(unlocking)" != passphrase ] || { echo 'a LUKS volume may need its passphrase' && return; }
  if [ -d /sys/module/zfs ]; then
    case $(timeout 5 zfs list -H -d 3 -o keylocation || echo prompt) in
    *prompt*) echo 'a ZFS dataset may need its passphrase' && return ;;
    esac
  fi
  [ ! -d /nix/.ro-store ] || echo 'its system is not on a disk'
}

# usage: is_in_use FILE...
# A host that has changed its boot loader has the files of both.
is_in_use() {
  [ -e "$1" ] || return
  for link in /run/booted-system /nix/var/nix/profiles/system ${before_profile:+"$before_profile"}; do
    ! grep -qsF "init=$(readlink -f "$link/init")" "$@" || return 0
  done
  return 1
}

# Sets $loader and $loader_directory. Fails, with the reason in $unprotected, if the host cannot boot a system once.
find_loader() {
  loader='' unprotected='its boot loader is neither GRUB nor plain systemd-boot'
  for loader_directory in /boot* /boot/efi /efi; do
    if is_in_use "$loader_directory/extlinux/extlinux.conf"; then
      loader=extlinux unprotected='extlinux cannot start an entry only once'
    elif is_in_use "$loader_directory"/loader/entries/nixos-*.conf; then
      loader=systemd-boot unprotected=$(systemd_boot_problem)
    elif is_in_use "$loader_directory/grub/grub.cfg"; then
      loader=GRUB unprotected=$(grub_problem)
    fi
    [ -z "$loader" ] || break
  done
  [ ! -e "$trial-ignored" ] || unprotected="its boot loader has ignored a trial; delete $trial-ignored to try again"
  [ -z "$unprotected" ]
}

systemd_boot_problem() {
  if ! cat /sys/firmware/efi/efivars/LoaderInfo-* 2>/dev/null | tr -d '\0' | grep -q systemd-boot; then
    echo 'it was not started by systemd-boot'
  elif ! grep -q ' efivarfs rw' /proc/mounts; then
    echo 'its EFI variables are read-only'
  fi
}

grub_problem() {
  layer=$(findmnt --noheadings --nofsroot --output SOURCE,FSTYPE --target "$loader_directory/grub" | while read -r source type; do
    [ "$type" != zfs ] || echo zfs
    lsblk --noheadings --inverse --output TYPE,FSTYPE "$source" 2>/dev/null
  done | grep -oE 'btrfs|zfs|lvm|raid|crypt' | sed 's/zfs/ZFS/; s/lvm/LVM/; s/raid/RAID/; s/crypt/LUKS/; q')
  if [ -n "$layer" ]; then
    echo "GRUB cannot write its grubenv on $layer"
  elif ! command -v grub-editenv >/dev/null; then
    echo 'grub-editenv is not installed'
  fi
}

# usage: grub_trial INIT PARAMETERS FILE
# Prints the lines to append to grub.cfg. NixOS's own next_entry would stay in the menu with a kernel that cannot be
# loaded, and would repeat for ever where GRUB cannot save its variables.
grub_trial() {
  awk -v init=" init=$1 " -v parameters="$2" '
    $1 == "menuentry" { commands = ""; next }
    $1 == "savedefault" { next }
    $1 == "linux" && index($0 " ", init) { found = 1; $0 = $0 " " parameters }
    $1 == "initrd" { sub(/^ */, ""); $0 = "  if " $0 "; then boot; fi" }
    $1 == "}" && found { exit }
    { commands = commands $0 "\n" }
    END {
      if (!found) exit 1
      print "menuentry \"NICO trial\" --id nico-trial --unrestricted {\n" commands "  reboot\n}"
      print "if [ -n \"$nico_trial\" ]; then\n  set nico_trial="
      print "  if save_env nico_trial; then set default=nico-trial; fi\nfi"
    }' "$3"
}

# usage: systemd_boot_trial INIT PARAMETERS PARTITION FILE...
# Prints the entry. Without a sort key, no pattern in loader.conf prefers it. The installer of an older NixOS keeps the
# entries of a newer one, but deletes their initrds, so only an entry whose files exist is copied.
systemd_boot_trial() (
  init=$1 parameters=$2 partition=$3
  shift 3
  for file; do
    grep -qwF "init=$init" "$file" || continue
    sed -n 's/^\(linux\|initrd\|devicetree\)  *//p' "$file" | while read -r path; do [ -f "$partition/$path" ] || exit; done || continue
    sed "s|^options .*|& $parameters|; s/^title .*/title NICO trial/; /^sort-key/d" "$file"
    exit
  done
  exit 1
)

# usage: select_once SYSTEM PARAMETERS
select_once() {
  set -- "$(readlink -f "$1/init")" "$2" "$loader_directory/grub" "$loader_directory/loader/entries"
  if [ "$loader" = GRUB ]; then
    { cat "$3/grub.cfg" && echo && grub_trial "$1" "$2" "$3/grub.cfg"; } >"$3/grub.cfg.new" && sync "$3/grub.cfg.new" &&
      mv "$3/grub.cfg.new" "$3/grub.cfg" && grub-editenv "$3/grubenv" set nico_trial=1 && sync -f "$3"
  else
    # With a boot counter, systemd-boot 258 and newer reboots if it cannot load the kernel.
    text=$(systemd_boot_trial "$1" "$2 systemd.mask=systemd-bless-boot.service" "$loader_directory" "$4"/nixos-*.conf) &&
      printf '%s\n' "$text" >"$4/$trial_entry+1.conf" && sync -f "$4" && bootctl set-oneshot "$trial_entry.conf"
  fi
}

# Whether the boot loader has yet to start the trial.
is_selected() {
  case $loader in
  GRUB) grep -qsx nico_trial=1 "$loader_directory/grub/grubenv" ;;
  *) [ -e "$loader_directory/loader/entries/$trial_entry+1.conf" ] ;;
  esac
}

deselect() {
  case $loader in
  GRUB) ! is_selected || grub-editenv "$loader_directory/grub/grubenv" unset nico_trial ;;
  systemd-boot)
    ! is_selected || bootctl set-oneshot ''
    rm -f "$loader_directory/loader/entries/$trial_entry"*
    ;;
  esac
}
