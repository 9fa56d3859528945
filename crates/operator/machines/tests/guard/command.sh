#!/bin/sh
# Wraps or simulates every external command of the guard. The one named in $FAIL fails, and at $KILL all processes die.
outer=$PATH PATH=/usr/bin:/usr/sbin
name=${0##*/}
case $name in
switch-to-configuration) system=${0%/bin/*} && key="${system##*-} $1" ;;
nix-env) key="$name $3" ;;
systemctl) key="$name $1" ;;
timeout) if [ "$2" = head ]; then key='wait'; else key=$name; fi ;;
*) key=$name ;;
esac
echo "$key" >>/test/called

# Time passes only here. A guard that waits for ever is killed.
if [ "$key" = sleep ] || [ "$key" = wait ]; then
  [ "$FAIL/${IN_GUARD-}" != systemd-run/ ] || exec sleep 0.01
  read -r now _ </proc/uptime
  echo "$((now + 20)) 0" 1<>/proc/uptime
  [ "$now" -lt 10400 ] || KILL=$key
fi
# All processes are those of the test's own PID namespace.
[ "$key" != "$KILL" ] || { kill -KILL -1; exit; }
# For grep and ping, 1 is a result. For switch-to-configuration, 2 is a success with warnings.
[ "$key/$name" != "$FAIL/switch-to-configuration" ] || exit 1
[ "$key" != "$FAIL" ] || exit 2

case $key in
wait) [ -z "$CONFIRM" ] || mv /run/nio/activation/pending /run/nio/activation/confirmed ;;
*' test' | *' switch' | *' boot')
  if rm /run/manual-change 2>/dev/null; then
    echo Could not acquire lock
    exit 11
  fi
  [ "$1" = boot ] || ln -sfn "$system" /run/current-system
  [ "$1" = test ] || readlink -e "$system" /nix/var/nix/profiles/system-*-link /nix/var/nix/profiles/system-profiles/* |
    sed 's|.*|menuentry x {\nlinux k init=&/init\n}|' >/boot/grub/grub.cfg
  case $key in
  'firewall test') echo '-A INPUT -j DROP' >/run/rules ;;
  'next test') [ ! -e /run/next-mutes-systemd ] || : >/run/mute ;;
  'flawed test') exit 2 ;;
  'old test') [ ! -e /run/old-is-flawed ] || exit 2 ;;
  'broken test' | 'broken switch') exit 1 ;;
  esac
  ;;
'nix-env --set')
  [ -e "$4" ] || exit 1
  number=9
  until [ "$number" = 0 ] || [ -L "$2-$number-link" ]; do number=$((number - 1)); done
  [ "$(readlink "$2-$number-link")" = "$4" ] || number=$((number + 1))
  ln -sfn "$4" "$2-$number-link" && ln -sfn "${2##*/}-$number-link" "$2"
  ;;
'nix-env --switch-generation') [ -L "$2-$4-link" ] && ln -sfn "${2##*/}-$4-link" "$2" ;;
'nix-env --delete-generations')
  for link in "$2"-*-link; do
    [ "$4" = old ] || [ "$link" = "$2-$4-link" ] || continue
    [ "${link##*/}" = "$(readlink "$2")" ] || rm "$link"
  done
  ;;
systemd-run | setsid)
  while [ "${1#--}" != "$1" ]; do shift; done
  # The test runs await_login as an entry point of its own.
  [ "$3" != run ] || IN_GUARD=yes PATH=$outer "$@" 2>>/test/errors
  exit 0
  ;;
timeout)
  [ "$1" != -k ] || shift 2
  shift
  PATH=$outer exec "$@"
  ;;
sh)
  # The only script on standard input asks whether the host holds etcd's quorum.
  [ "$1" != -s ] || exec test "$(cut -d ' ' -f 1 /proc/uptime)" -lt "${PEER_RETURNS-0}"
  PATH=$outer exec "$INTERPRETER" "$@"
  ;;
'systemctl reboot' | reboot) : >/test/reset ;;
'systemctl show') [ ! -e /run/mute ] && { [ "$2" != --property=UserspaceTimestampMonotonic ] || echo 0; } ;;
grub-editenv) if [ "$2" = set ]; then echo "$3"; fi >"$1" ;;
ip) [ -e /run/no-network ] || echo 'eth0 UP default via 192.0.2.1' ;;
iptables-save) echo '-A INPUT -j nixos-fw' && { [ ! -e /run/rules ] || cat /run/rules; } ;;
systemctl* | *' check' | *-save | findmnt | journalctl | nft | nix-store | ping | sleep | sync | sysctl | tc) ;;
*) exec "$name" "$@" ;;
esac
