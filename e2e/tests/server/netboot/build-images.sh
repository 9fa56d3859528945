#!/bin/sh
# Builds installer.tar.gz from a Debian kernel in the layout of the NixOS installer, and ipxe.usb in that of iPXE 2.0.
#
# usage: build-images.sh KERNEL_PACKAGE IPXE_PACKAGE INIT
set -eu
PATH=$PATH:/usr/sbin:/sbin

mkdir -p kexec root/bin root/modules root/etc
cp "$1"/boot/vmlinuz-* kexec/bzImage
for module in virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci failover net_failover \
  virtio_net virtio_blk; do
  find "$1" -name "$module.ko*" -exec cp {} root/modules \;
  echo "$module" >>root/modules/order
done
cp "$(command -v busybox)" "$(command -v dropbear)" root/bin
ldd root/bin/dropbear | grep -o '/[^ ]*' | xargs cp --parents -t root
install -m 755 "$3" root/init
(cd root && find . | busybox cpio -o -H newc) | xz -0 --check=crc32 >kexec/initrd
# An archive that is appended has to work at any offset.
printf '\0' >>kexec/initrd
printf 'init="/nix/store/installer/init"\nkernelParams="root=fstab quiet %s"\n' "'console=ttyS0,115200'" >kexec/run
tar -czf installer.tar.gz kexec

printf 'DEFAULT ipxe\nLABEL ipxe\n KERNEL ipxe.lkrn\n APPEND initrd=autoexec.ipxe\n' >syslinux.cfg
printf '#!ipxe\nautoboot\n' >autoexec.ipxe
mformat -C -f 1440 -i ipxe.usb ::
mcopy -i ipxe.usb "$2/boot/ipxe.lkrn" syslinux.cfg autoexec.ipxe ::
syslinux ipxe.usb
