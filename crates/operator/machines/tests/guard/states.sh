#!/bin/bash
# Runs each entry point of the guard in each stored state: with the shell of NixOS, and then with dash and each external command
# failing in turn. Prints what went wrong.
#
# usage: unshare --mount --net --pid --fork states.sh DIRECTORY SHARE
# DIRECTORY has the guard as the operator sends it. With a SHARE above 1, only one kind of change is played, and one failure in SHARE
# besides the most dangerous ones.
set -u
shopt -s extglob
[ $$ = 1 ] || exit 2
if [ "$1" != inside ]; then
  set -e
  mkdir "$1/root" && mount -t tmpfs root "$1/root"
  cp "$0" "${0%/*}/command.sh" "$1/guard" "$1/root"
  cd "$1/root"
  mkdir -p usr etc/alternatives proc dev
  cp -P /bin /lib* .
  cp -P /etc/alternatives/awk etc/alternatives
  mount --bind --read-only /usr usr
  touch dev/null uptime
  mount --bind /dev/null dev/null
  mount -t proc proc proc
  mount --bind uptime proc/uptime
  mount -t tmpfs sys proc/sys
  exec chroot . bash /states.sh inside "$2"
fi

share=$2 runs=0 faults=0 problems=0
store=/nix/store/0
stored=(/nix/var /var /run /boot /sys)
export FAIL='' KILL='' CONFIRM='' INTERPRETER=/bin/dash

install() {
  mkdir -p /commands /only/all /test /states /sys /proc/sys/kernel/random /nix/var/nix/{profiles,gcroots} /var/lib /boot/grub
  ln -s /bin/bash /sh
  ln -s /run/boot-id /proc/sys/kernel/random/boot_id
  for name in $(tr -cs 'a-z0-9-' '\n' </guard | sort -u); do
    [ ! -x "/usr/bin/$name" ] || { mkdir -p "/only/$name" && ln -s /command.sh "/only/$name/$name" && ln -s /command.sh "/only/all/$name"; }
  done
  for name in findmnt grub-editenv ip ip{,6}tables{,-legacy}-save journalctl nft nix-{env,store} ping reboot setsid sh sleep sync \
    sysctl systemctl systemd-run tc timeout; do
    ln -sf /command.sh "/commands/$name"
  done
  for name in old new next kernel kernel2 firewall flawed broken; do
    mkdir -p "$store-$name/bin"
    touch "$store-$name"/{init,kernel-params}
    [[ $name != kernel* ]] || touch "$store-$name/kernel"
    ln -s /command.sh "$store-$name/bin/switch-to-configuration"
  done
  /commands/nix-env -p /nix/var/nix/profiles/system --set $store-old
  $store-old/bin/switch-to-configuration boot
  boot old
}

boot() {
  rm -rf /run /boot/grub/grubenv && mkdir -p /run/systemd/system
  ln -s "$store-$1" /run/booted-system && ln -s "$store-$1" /run/current-system
  echo "boot-$((runs += 1))" >/run/boot-id
}

# Returns once the guard's background process has closed the pipe too. Of the real programs, only one that fails needs the wrapper.
guard() {
  echo 10000 0 >/uptime
  { PATH=/commands:/only/${FAIL:-all}:/usr/bin "$INTERPRETER" /guard "$@" 7>&1 2>>/test/errors | cat >/test/report; } 2>/dev/null
  return "${PIPESTATUS[0]}"
}

# usage: change ATTEMPT SYSTEM [ROLLBACK TRIAL-SECONDS ACTION]
change() { guard start "$1" "$store-$2" "${5-switch}" "${3-yes}" 20 600 '' 600 0 "${is_return-no}" "${4-300}" "${may_reboot-yes}"; }
confirmed() { may_reboot=no CONFIRM=yes change "$@"; }
boot_default() { sed -n '2s|.*init=.*-\(.*\)/init|\1|p' /boot/grub/grub.cfg; }
boot_again() { boot "$(boot_default)"; }
restore() { rm -rf "${stored[@]}" /test/* && cp -a "/states/$1/." /; }

problem() {
  echo "$*"
  problems=$((problems + 1))
}

# usage: state NAME FROM LINE COMMANDS
# Stores the state to which the commands lead. The host's report has to have the line.
state() {
  [ -z "$2" ] || restore "$2"
  eval "$4"
  mkdir "/states/$1" && cp -a --parents "${stored[@]}" "/states/$1"
  guard inspect
  grep -qx "$3" /test/report || problem "the state $1 lacks $3: $(cat /test/report /test/errors)"
}

state idle '' generation=1 install
state activating idle record.state=activating "KILL='new test' change a new"
state waiting idle record.state=waiting 'KILL=wait change a new'
state rebooted waiting record.state=waiting 'boot old'
state returning idle record.state=activating "confirmed b new; KILL='old test' is_return=yes change a old"
state rebooted-in-return returning "current=$store-old" boot_again
state committing idle record.state=committing "KILL='new boot' confirmed a new"
state rolling-back idle record.state=rolling-back "KILL='old test' change a new"
state rolled-back idle login=awaited 'change a new'
state locked-out idle login=awaited 'change a firewall'
state locked-out-with-passphrase locked-out login=awaited 'mkdir -p /sys/block/dm-0/dm; echo CRYPT-LUKS2-0-root >/sys/block/dm-0/dm/uuid'
state logged-in locked-out record.state=rolled-back 'guard login'
state failed idle record.state=failed 'change a broken no 0 test'
state kept idle record.state=kept 'touch /run/old-is-flawed; confirmed a flawed'
state without-kernel idle reboot=no 'confirmed a new'
state booted idle "awaited=$store-kernel" 'confirmed a kernel yes 0; boot kernel'
state trial-armed idle trial=armed 'confirmed a kernel'
state trial-running trial-armed trial=running 'boot kernel'
state trial-contended trial-running trial=running 'touch /run/manual-change'
state trial-offline trial-running trial=running 'touch /run/no-network'
state trial-failed trial-armed trial=failed 'boot old'

entries=(
  'guard inspect' 'guard login' 'guard forget a' 'guard confirm a 600' 'guard deadline' 'guard await_login a 20'
  'guard reboot '{BOOT,another} 'guard judge BOOT '{keep,check,fail} "guard booted b $store-kernel yes 600 0"
  'guard outdate a k3s' "guard keep_token $store-new set"
  'confirmed b next'
)
[ "$share" != 1 ] || entries+=('change b next' 'confirmed b '{kernel2,broken} 'change b next no' 'confirmed b next yes 300 boot')

# usage: play STATE ENTRY
play() {
  local run="$1, $2, ${FAIL:-nothing} fails:" default has_to_reset='' is_reset=''
  runs=$((runs + 1))
  restore "$1"
  ${2/BOOT/$(</run/boot-id)}
  [[ $? = 0 || $2 != *deadline ]] && [ ! -e /test/reset ] || is_reset=yes
  case $1/$2 in
  */*'reboot BOOT' | locked-out/*await_login* | trial-offline/*deadline) has_to_reset=yes ;;
  trial-running/*fail | trial-contended/*fail | trial-offline/*fail) has_to_reset=yes ;;
  esac
  [ "$is_reset/$has_to_reset" != yes/ ] || problem "$run a healthy host is reset"
  [ "$is_reset/$has_to_reset/$FAIL" != /yes/ ] || problem "$run the host is not reset"
  [[ ! $(</test/errors) =~ (unbound variable|parameter not set|not found|[Ss]yntax error|arithmetic) ]] || problem "$run $(</test/errors)"

  default=$store-$(boot_default)
  [ -n "$(find /nix/var/nix -lname "$default")" ] || problem "$run nothing keeps the boot default $default from the garbage collector"
  case ${default##*-}/$1/$2 in
  broken/* | firewall/* | next/*/'change b next' | new/@(activating|waiting|rebooted|roll*)/*)
    problem "$run $default is the boot default, although it was never confirmed"
    ;;
  kernel/trial-@(armed|failed)/* | kernel/trial-*/*fail | kernel/trial-offline/*deadline)
    problem "$run $default is the boot default, although it has not passed its trial"
    ;;
  esac
}

for state in /states/*; do
  for entry in "${entries[@]}"; do
    INTERPRETER=/sh play "${state##*/}" "$entry"
    mapfile -t called <<<"$(sort -u /test/called 2>/dev/null)"
    for command in "${called[@]}"; do
      case ${state##*/}/$entry/$command/$((faults++ % share)) in
      */0 | trial-running/*deadline/* | rolled-back/*await_login* | trial-*/*' boot'/*) FAIL=$command play "${state##*/}" "$entry" ;;
      esac
    done
  done
done

PEER_RETURNS=10100 play locked-out 'guard await_login a 20'
[ "$(</uptime)" = '10100 0' ] || problem "a host that holds the quorum is not reset when its peer returns, but at $(</uptime)"
for wait in 10200/10200 99999/10320; do
  restore idle
  PEER_RETURNS=${wait%/*} change a new
  read -r now _ </uptime
  [[ $(</test/report) = *state=rolled-back* && $now -ge ${wait#*/} && $now -lt $((${wait#*/} + 80)) ]] ||
    problem "with a peer that returns at ${wait%/*}, the rollback ends at $now"
done

has_only() { [ "$(readlink -f /run/current-system /nix/var/nix/profiles/system "$store-$(boot_default)" | uniq)" = "$store-$1" ]; }

# usage: unconfirmed_return SYSTEM EXPECTED-SYSTEM [PREPARATION]
unconfirmed_return() {
  restore idle && confirmed a firewall && rm /run/rules && confirmed b new && eval "${3-}"
  is_return=yes may_reboot=no change c "$1"
  has_only "$2" || problem "an unconfirmed return to $1 does not end in $2: $(cat /test/report /test/errors)"
  [ ! -e /run/nio/lockout ] || problem "after a return to $1, a host that may not reboot waits for a login"
}
unconfirmed_return old old
unconfirmed_return firewall new
unconfirmed_return next new

restore idle && confirmed a flawed
has_only old || problem "a script that newly fails is not rolled back: $(cat /test/report /test/errors)"

restore idle && touch /run/next-mutes-systemd && confirmed a next
has_only old || problem "a system whose systemd does not answer is kept: $(cat /test/report /test/errors)"

restore rebooted-in-return && guard confirm a 600
has_only old || problem "a return is not kept after a power cut: $(cat /test/report /test/errors)"
restore idle && KILL='wait' is_return=yes change a next
[ "$(boot_default)" = old ] || problem "a return to an unknown system becomes the boot default without a confirmation"
restore without-kernel && confirmed b kernel yes 0 && boot kernel && KILL='wait' is_return=yes change c new
[ "$(boot_default)" = kernel ] || problem "a return to another kernel becomes the boot default without a trial"

unconfirmed_return old new "mkdir -p $store-{old,new}/etc/ssh && echo key >$store-new/etc/ssh/authorized_keys"

echo "$runs runs, $problems problems"
[ "$problems" = 0 ]
