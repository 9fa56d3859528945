#!/bin/sh
# Installs packages with services, and prints their states. Runs in a mount namespace of its own.
#
# usage: packages.sh EMPTY-DIRECTORY
set -eu
work=$1

mount -t tmpfs work "$work"
for directory in etc usr var; do
    mkdir "$work/$directory" "$work/$directory.work"
    mount -t overlay overlay -o "lowerdir=/$directory,upperdir=$work/$directory,workdir=$work/$directory.work" "/$directory"
done
mount -t tmpfs run /run
rm -rf /etc/apt/sources.list /etc/apt/sources.list.d /usr/sbin/policy-rc.d
# Another process may hold these locks on the real files.
rm -f /var/lib/dpkg/lock /var/lib/dpkg/lock-frontend /var/lib/apt/lists/lock /var/cache/apt/archives/lock

unit() { printf '[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n'; }

# Builds a package that enables and starts its service as debhelper does, and then exits with a code.
package() {
    name=nico-$1 root=$work/$1
    mkdir -p "$root/DEBIAN" "$root/usr/lib/systemd/system" "$root/etc/init.d"
    printf 'Package: %s\nVersion: 1\nArchitecture: all\nMaintainer: Test\nDescription: Test\n' "$name" >"$root/DEBIAN/control"
    unit >"$root/usr/lib/systemd/system/$name.service"
    cat >"$root/etc/init.d/$name" <<END
#!/bin/sh
### BEGIN INIT INFO
# Provides: $name
# Default-Start: 2
# Default-Stop:
### END INIT INFO
END
    cat >"$root/DEBIAN/postinst" <<END
#!/bin/sh
deb-systemd-helper enable $name.service
update-rc.d $name defaults
[ -x /usr/sbin/policy-rc.d ] && ! /usr/sbin/policy-rc.d $name start || echo $1 >>$work/started
exit $2
END
    chmod 755 "$root/DEBIAN/postinst" "$root/etc/init.d/$name"
    dpkg-deb --build "$root" "$root.deb"
}

{
    for name in had own new beside-broken; do
        package $name 0
    done
    package broken 1
    # The user has installed one service, and has written a unit with the name of another.
    dpkg --install "$work/had.deb"
    unit >/etc/systemd/system/nico-own.service
    systemctl enable nico-own.service

    scripts/install-packages "$work/had.deb" "$work/own.deb" "$work/new.deb"
    if scripts/install-packages "$work/beside-broken.deb" "$work/broken.deb"; then
        exit 1
    fi
} >&2

for name in had own new beside-broken; do
    link=$(basename /etc/rc2.d/*"nico-$name")
    echo "$name: $(systemctl is-enabled "nico-$name.service") ${link%%nico-*}"
done
echo "started: $(cat "$work/started")"
echo "policy: $(cat /usr/sbin/policy-rc.d 2>/dev/null || echo none)"
