# shellcheck shell=bash
# Tells UEFI about a new installation. Otherwise a system on another disk would stay first in the boot order.
add_boot_entry() {
    local partition loader
    partition=$(findmnt --noheadings --first-only --output MAJ:MIN --raw /boot) && cd -P "/sys/dev/block/$partition" || return
    partition=$(<partition) loader=$(cd /boot/EFI/BOOT && echo BOOT*.EFI)
    cd ..
    efibootmgr --quiet --delete-bootnum --label 'NixOS (NICO)' 2>/dev/null
    [[ $(efibootmgr --create --disk "/dev/${PWD##*/}" --part "$partition" --label 'NixOS (NICO)' \
        --loader "\\EFI\\BOOT\\$loader") =~ BootOrder:\ (....) ]] || return
    # Some firmware restores its own order.
    efibootmgr --quiet --bootnext "${BASH_REMATCH[1]}"
}

if [ "${NIXOS_INSTALL_BOOTLOADER-}" = 1 ] && [ -d /sys/firmware/efi ]; then
    add_boot_entry || echo 'warning: cannot create a UEFI boot entry; select the disk in the firmware' >&2
fi
