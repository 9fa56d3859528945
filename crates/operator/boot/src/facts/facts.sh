# shellcheck shell=sh
# Prints what this host needs to boot: one fact per line, as tab-separated fields after the word "boot".
# Writes nothing. A fact that cannot be read is left out. The subshell lets other scripts precede and follow this one.
(
  set +eu
  PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/sbin:/usr/bin:/sbin:/bin"
  export LC_ALL=C
  tab=$(printf '\t')
  system=/run/current-system

  say() {
    printf boot
    printf '\t%s' "$@"
    echo
  }
  # Prints each line of standard input as a fact of the kind $1.
  each() { while IFS= read -r line || [ -n "$line" ]; do say "$1" "$line"; done; }
  # Sets $value to the first line of a file. This and `follow` start no process, because a node can have many disks.
  get() {
    value=
    read -r value <"$1"
    [ -n "$value" ]
  }
  # Sets $value to the name of the directory that a link points to.
  follow() { cd -P "$1" && value=${PWD##*/}; }
  # ZFS commands block while a pool is suspended.
  briefly() { if command -v timeout >/dev/null; then timeout 5 "$@"; else "$@"; fi; }

  echo
  say architecture "$(uname -m)"
  if [ -d /sys/firmware/efi ]; then say firmware uefi; else say firmware other; fi
  sed -n 's/^VERSION_ID=//p' /etc/os-release | tr -d '"' | each release

  # Only a NixOS that started its own kernel from its disks has to find them again.
  init=$(tr ' ' '\n' </proc/cmdline | sed -n 's|^init=\(.*\)/init$|\1|p' | tail -n 1)
  if [ -n "$init" ] && [ -e "$init/kernel" ] && [ ! -e /run/systemd/container ] &&
    ! grep -q '^VARIANT_ID="\{0,1\}installer' /etc/os-release; then
    say installed
    say kernel "$(uname -r)" "$(readlink -f "$init/kernel")"
    { cat $system/kernel-params || cat /proc/cmdline; } | each parameters
    ! grep -q '"initrdSecrets"' $system/boot.json || say initrd-secrets
  fi
  [ ! -s /etc/hostid ] || say host-id "$(od -An -N4 -tx4 /etc/hostid | tr -d ' ')"
  get "/proc/$(briefly systemctl show --property MainPID --value dbus.service)/comm" && say dbus "$value"

  grep -vE '^([^ ]+ ){4}/(proc|sys|dev|run|var/lib/(kubelet|docker|containerd))/' /proc/self/mountinfo | each mount
  grep -vE '^[[:space:]]*(#|$)' /etc/fstab | each fstab

  modules=
  # Prints the driver of the sysfs directory $3 as a fact of the kind $1 about the device $2.
  driver() {
    follow "$3/driver" || return 0
    if [ -e module/initstate ] && follow module; then
      say "$1" "$2" "$value" module
      case "$modules " in *" $value "*) ;; *) modules="$modules $value" ;; esac
    else
      say "$1" "$2" "$value" built-in
    fi
  }
  # Prints the drivers between the processor and the device $1, whose sysfs directory is $2.
  drivers() {
    cd -P "$2" || return 0
    directory=$PWD
    while [ -n "$directory" ]; do
      driver driver "$1" "$directory"
      # On ARM boards, a controller also needs clocks, regulators and PHYs.
      for supplier in "$directory"/supplier:*/supplier; do driver supplier "$1" "$supplier"; done
      directory=${directory%/*}
    done
  }

  for path in /sys/class/block/*; do
    name=${path##*/}
    get "$path/dev" || continue
    say device "$name" "$value"
    if [ -e "$path/partition" ]; then
      follow "$path/.." && say lower "$name" "$value"
      continue
    fi
    for lower in "$path"/slaves/*; do [ ! -e "$lower" ] || say lower "$name" "${lower##*/}"; done
    if get "$path/dm/name"; then
      mapped=$value
      get "$path/queue/discard_max_bytes"
      discards=$value
      get "$path/dm/uuid"
      say mapped "$name" "$mapped" "$value" "$discards"
    fi
    get "$path/md/level" && say raid "$name" "$value"
    drivers "$name" "$path/device"
    # With native NVMe multipath, the disk belongs to a virtual subsystem that links to its controllers.
    for controller in "$path"/device/nvme*; do [ ! -L "$controller" ] || drivers "$name" "$controller"; done
  done

  for device in $(luks_devices); do say unlocked "${device##*/}" "$(unlock_method "$device")"; done

  set --
  for link in /dev/* /dev/*/* /dev/disk/*/* /dev/disk/*/*/*; do
    case $link in /dev/block/* | /dev/fd/* | /dev/shm/* | /dev/disk/by-diskseq/*) continue ;; esac
    [ ! -b "$link" ] || set -- "$@" "$link"
  done
  [ $# = 0 ] || stat -L -c "%t$tab%T$tab%n" "$@" | each link

  for path in /sys/fs/btrfs/*/devices; do
    set --
    for member in "$path"/*; do [ ! -e "$member" ] || set -- "$@" "${member##*/}"; done
    [ $# = 0 ] || say btrfs "$@"
  done
  briefly btrfs subvolume get-default /nix/store | each default-subvolume
  if [ -d /sys/module/zfs ]; then
    briefly zpool list -vHP | each zpool
    # A partial list would make datasets look missing.
    datasets=$(briefly zfs list -H -t filesystem -o name) && printf '%s\n' "$datasets" | each dataset
    briefly zfs list -H -t filesystem -d 3 -o name,keylocation | grep :// | cut -f 1 | each zfs-key
  fi
  grep -E '^(ARRAY|DEVICE|HOMEHOST|MAILADDR)' /etc/mdadm.conf | each mdadm

  # The installer of the running system names the boot loader. Files in /boot may be left from an earlier one.
  grep -aoE '/nix/store/[a-z0-9]{32}-[A-Za-z0-9._-]*(install-grub|systemd-boot|extlinux|limine|refind)' \
    $system/bin/switch-to-configuration | cut -d - -f 2- | each installer
  ! grep -q lanzaboote $system/boot.json || say installer lanzaboote
  for path in /boot* /boot/* /efi; do
    [ ! -d "$path/EFI/systemd" ] || say systemd-boot "$path"
    [ ! -d "$path/loader/entries" ] || say entries "$path"
    [ ! -e "$path/extlinux/extlinux.conf" ] || say extlinux "$path"
    [ ! -e "$path/grub/state" ] || say grub "$path" "$(sed -n 3,5p "$path/grub/state" | tr '\n' '\t')"
    for file in "$path"/EFI/*/grub*.efi; do [ ! -e "$file" ] || say grub-entry "$path"; done
  done

  for path in /sys/class/net/*; do
    name=${path##*/}
    # Interfaces of Pods and VPNs have no network card below them.
    for card in "$path"/device "$path"/lower_*/device "$path"/lower_*/lower_*/device "$path"/lower_*/lower_*/lower_*/device; do
      [ -e "$card" ] || continue
      get "$path/address"
      say interface "$name" "$value" "$(sed -n 's/^DEVTYPE=//p' "$path/uevent")"
      driver card "$name" "$card"
      break
    done
  done
  ip -o address show scope global | each address
  ip -o -4 route show | each route4
  ip -o -6 route show | each route6
  cat /etc/resolv.conf /run/systemd/resolve/resolv.conf | grep -E '^(nameserver|search)' | each resolver

  for module in $modules; do
    get "/sys/module/$module/taint"
    say module "$module" "$value"
    # An initrd also contains the dependencies of the modules that it lists.
    for file in /run/booted-system/kernel-modules/lib/modules/*/modules.dep; do
      [ ! -r "$file" ] || say dependents "$module" "$(grep -E ":.*/$(echo "$module" | sed 's/_/[-_]/g')\.ko" "$file" |
        sed 's/\.ko.*//; s|.*/||' | tr '\n' ' ')"
    done
  done
  say end
) </dev/null 2>/dev/null
