# shellcheck shell=bash
# The helpers of the scenarios that steps.rs runs. They build on owner.sh. NODES is the number of hosts.
set -E
trap 'echo "line $LINENO has failed: $BASH_COMMAND"; cat output' ERR

await() { until "$@"; do sleep 1; done; }
on() { ssh -o ConnectTimeout=3 "root@10.0.0.1${1#cp-0}" "${@:2}"; }
of_cluster() { server get kcluster "${CLUSTER:-home}" --request-timeout 3s --output "jsonpath={.status.$1}" 2>/dev/null; }
is() { [ "$(of_cluster "$1")" = "$2" ]; }
server_processes() { pgrep --ns $$ --nslist net --full '^nico server( --.*)?$'; }
has_exited() { ! server_processes >/dev/null; }
start_server() { setsid nico server "$@" &>>server.log & }
await_server() { await grep --quiet --no-messages /ui/login/ server.log; }

# Runs a command, and fails unless its output has TEXT. usage: says TEXT COMMAND...
says() {
    "${@:2}" &>output || true
    grep --fixed-strings -- "$1" output
}

