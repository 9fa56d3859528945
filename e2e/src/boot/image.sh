#!/bin/bash
# Builds disk.img in the current directory: a host that boots like NixOS, from Debian 13's kernel, systemd, sshd and Nix. With a
# passphrase, its root is a LUKS volume, and its initrd has Clevis.
#
# usage: image.sh PACKAGES grub-bios|grub-uefi|systemd-boot PUBLIC-KEY [PASSPHRASE-FILE]
set -euo pipefail
here=$(dirname "$(realpath "$0")") packages=$1 loader=$2 passphrase=${4-} PATH=$PATH:/usr/sbin

inside() {
    env -i PATH=/usr/sbin:/usr/bin HOME=/root unshare --net --mount \
        sh -c 'mount -t proc proc root/proc && exec chroot root "$@"' - "$@"
}

mkdir root
tar -C "$packages" -c --exclude={./boot,./usr/lib/modules,./usr/share/{doc,locale,man}} . | tar -C root -x
mkdir -p root/{boot/EFI/BOOT,vm,root/.ssh,etc/nix,var/log/journal}
cp "$here"/{install,system}.sh root/vm
cp "$packages"/boot/vmlinuz-* root/vm/kernel
modules=(watchdog i6300esb efivarfs virtio_blk fat vfat nls_cp437 nls_ascii failover net_failover dimlib virtio_net)
[ -z "$passphrase" ] || modules+=(dm-mod dm-crypt xts)
mkdir -p initrd/modules
for index in "${!modules[@]}"; do
    find "$packages/usr/lib/modules" -name "${modules[index]}.ko.xz" \
        -exec sh -c 'xz -dc "$1" >"$2"' - {} "initrd/modules/$((index + 10)).ko" \;
done

# No maintainer script has run.
inside ldconfig
ln -sf mawk root/usr/bin/awk
rm -rf root/etc/os-release root/usr/lib/systemd/system/*.wants
find root/usr/lib/systemd/system-generators -type f ! -name systemd-debug-generator -delete
printf '%s\n' root::0:0::/root:/bin/sh sshd:x:1:1::/run/sshd:/bin/false >root/etc/passwd
echo root:x:0: >root/etc/group
echo ID=nixos >root/etc/os-release
tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
echo 'build-users-group =' >root/etc/nix/nix.conf
echo "$3" >root/root/.ssh/authorized_keys
ssh-keygen -q -t ed25519 -N '' -f root/etc/ssh/key
printf '%s\n' 'HostKey /etc/ssh/key' 'AuthenticationMethods publickey' 'PerSourcePenalties no' >root/etc/ssh/sshd_config
printf '%s\n' '[Unit]' 'Wants=sshd.service systemd-journald.service systemd-journal-flush.service' AllowIsolate=yes \
    >root/etc/systemd/system/default.target
cat >root/etc/systemd/system/sshd.service <<'END'
[Service]
RuntimeDirectory=sshd
ExecStartPre=sh -ec 'mount -t vfat /dev/vda1 /boot; ip address replace 192.0.2.2/24 dev eth0; ip link set eth0 up'
ExecStart=/usr/sbin/sshd -D
END

# The initrd runs systemd, obeys boot.panic_on_fail, and hands over to systemd itself, as that of NixOS does.
units=initrd/usr/lib/systemd/system
mkdir -p $units/initrd.target.requires initrd/{etc,sysroot,usr/bin,usr/lib64}
ln -s usr/{bin,lib,lib64} initrd
binaries=(root/usr/lib/systemd/{systemd{,-executor,-shutdown},system-generators/systemd-debug-generator} root/usr/bin/{systemctl,busybox})
[ -z "$passphrase" ] || binaries+=(
    root/usr/bin/{bash,clevis*,curl,jose,systemd-cryptsetup,systemd-tty-ask-password-agent,tpm2,tpm2_{createprimary,flushcontext,load,unseal}}
    root/usr/sbin/cryptsetup root/usr/libexec/clevis-luks-askpass root/usr/lib/systemd/systemd-reply-password
    root/usr/lib/*/lib{gcc_s.so.1,tss2-tcti-device.so.0}
)
for file in $(inside ldd "${binaries[@]#root}" 2>/dev/null | grep -o '/[^ :]*' | sort -u) "${binaries[@]#root}"; do
    if [[ $file = */tpm2_* ]]; then ln -sf tpm2 "initrd$file"; else install -D "root$file" "initrd$file"; fi
done
for name in $(inside busybox --list); do [ -e "initrd/usr/bin/$name" ] || ln -s busybox "initrd/usr/bin/$name"; done
ln -s usr/lib/systemd/systemd initrd/init
cp root/etc/os-release initrd/etc/initrd-release
cp root/usr/lib/systemd/system/{initrd*.target,initrd-{cleanup,switch-root}.service,{basic,sysinit,emergency}.target} $units
install "$here/initrd.sh" initrd
install /dev/stdin initrd/fsck.slow <<<$'#!/bin/sh\nbusybox sleep "$1"; exit'
for step in root emergency; do
    printf '%s\n' '[Unit]' DefaultDependencies=no Before=initrd.target '[Service]' Type=oneshot "ExecStart=/initrd.sh $step" \
        >$units/$step.service
done
ln -s ../root.service $units/initrd.target.requires
printf '%s\n' ExecStart= 'ExecStart=systemctl --no-block switch-root /sysroot ""' >>$units/initrd-switch-root.service
(cd initrd && find . | busybox cpio -o -H newc) >root/vm/initrd
head -c 200 root/vm/kernel >root/vm/truncated

grub=(part_msdos fat normal linux loadenv test serial reboot)
case $loader in
grub-bios)
    { head -c 440 root/usr/lib/grub/i386-pc/boot.img && head -c 72 /dev/zero; } >disk.img
    inside grub-mkimage --format i386-pc --prefix '(hd0,1)/grub' biosdisk "${grub[@]}" >>disk.img
    ;;
grub-uefi) inside grub-mkimage --format x86_64-efi --prefix /grub "${grub[@]}" >root/boot/EFI/BOOT/BOOTX64.EFI ;;
systemd-boot) cp root/usr/lib/systemd/boot/efi/systemd-bootx64.efi root/boot/EFI/BOOT/BOOTX64.EFI ;;
esac
if [ "$loader" = systemd-boot ]; then mkdir -p root/boot/loader/entries; else mkdir root/boot/grub; fi
inside sh /vm/system.sh /tmp/installed kernel initrd
inside nix-env --profile /nix/var/nix/profiles/system --set "$(inside nix-store --add /tmp/installed)"
inside /nix/var/nix/profiles/system/bin/switch-to-configuration boot

truncate --size 2G disk.img
printf '%s\n' '1M,127M,ef,*' 128M,,83 | sfdisk --quiet disk.img
mformat -i disk.img@@1M -T $((127 * 2048)) ::
mcopy -s -i disk.img@@1M root/boot/* ::
rm -r root/boot/*
if [ -z "$passphrase" ]; then
    mke2fs -qF -t ext4 -O ^metadata_csum -E offset=$((128 << 20)) -d root disk.img 1900M
else
    # This needs no device mapper.
    mke2fs -qF -t ext4 -O ^metadata_csum -d root root.img 600M
    truncate --size +32M root.img
    cryptsetup reencrypt --batch-mode --encrypt --reduce-device-size 32M --resilience none --disable-locks \
        --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file "$passphrase" root.img
    dd if=root.img of=disk.img bs=1M seek=128 conv=notrunc status=none
    rm root.img
fi
rm -r root initrd
