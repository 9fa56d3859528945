# shellcheck shell=sh
# Shows one empty disk in the place of this machine's. Its device node has a number that no driver has.
set -e
mount -t tmpfs empty /sys/block
mount -t tmpfs empty /sys/class/block
mkdir -p /sys/block/vda/device /sys/block/vda/queue
ln -s /sys/block/vda /sys/class/block/vda
echo 100000000 >/sys/block/vda/size
echo 0 >/sys/block/vda/removable
mknod /dev/vda b 60 0
