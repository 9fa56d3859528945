# Reads the disks for half of each of ten seconds, past the page cache. Writes nothing.
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"
disks=''
for disk in /sys/block/*; do
  device=/dev/${disk##*/}
  if [ -e "$disk/device" ] && dd if="$device" of=/dev/null bs=1M count=1 iflag=direct 2>/dev/null; then
    disks="$disks $device"
  fi
done
if [ -z "$disks" ]; then
  echo "no disk can be read, so no light blinks" >&2
  exit 1
fi
for _ in 1 2 3 4 5 6 7 8 9 10; do
  for device in $disks; do
    timeout 0.5 dd if="$device" of=/dev/null bs=1M iflag=direct 2>/dev/null &
  done
  sleep 1
done
