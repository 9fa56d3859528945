# shellcheck shell=sh
# Prints the host's uptime and the state of its systemd units. A host without systemd has none.
export LC_ALL=C
PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/bin:/bin"
[ -d /run/systemd/system ] || exit 0
read -r uptime _ </proc/uptime
printf '\nUptime=%s\n\n' "${uptime%.*}"
properties=Id,LoadState,ActiveState,SubState,Type,Result,ExecMainStatus,NRestarts,ConditionResult
properties=$properties,InvocationID,ActiveEnterTimestampMonotonic,WantedBy,RequiredBy
exec timeout 8 systemctl show --all --no-pager --property="$properties" '*.service' '*.socket' '*.target' </dev/null
