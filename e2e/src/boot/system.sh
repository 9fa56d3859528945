#!/bin/sh
# Builds a system for the virtual machine. KERNEL and INITRD are files in its /vm.
#
# usage: system.sh OUT KERNEL INITRD [PARAMETER...]
set -eu
mkdir -p "$1/bin"
cd "$1"
ln -s "/vm/$2" kernel
ln -s "/vm/$3" initrd
ln -s /vm kernel-modules
shift 3
printf %s "console=ttyS0 quiet no_timer_check cryptomgr.notests mitigations=off nokaslr norandmaps $*" >kernel-params
: >init
cat >bin/switch-to-configuration <<'END'
#!/bin/sh -e
system=$(readlink -f "${0%/*}/..")
[ "$1" = test ] || sh /vm/install.sh "$system"
[ "$1" = boot ] || { ln -sfn "$system" /run/current-system && systemctl start default.target; }
END
chmod +x bin/switch-to-configuration
