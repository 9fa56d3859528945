#!/bin/sh
# Makes the files of this system those of the host, as the activation script of NixOS does: all of
# it, whatever fails on the way. Ends with 1 if something did.
system=@system@
status=0

# https://github.com/NixOS/nixpkgs/blob/master/nixos/modules/system/etc/setup-etc.pl
ln -sfn "$system/etc" /etc/static.new && mv -T /etc/static.new /etc/static || status=1
find /etc -xdev -type l -lname '/etc/static/*' | while read -r link; do
  [ -e "$link" ] || rm "$link"
done
for path in $(cd "$system/etc" && find . ! -type d); do
  path=${path#./}
  mkdir -p "/etc/$(dirname "$path")"
  ln -sfn "/etc/static/$path" "/etc/$path.new" && mv -T "/etc/$path.new" "/etc/$path" || status=1
done

(. "$system/activation") || status=1

ln -sfn "$system" /run/current-system
exit "$status"
