# shellcheck shell=sh disable=SC2154
# Runs the preStop hook of a container after the kubelet has stopped. The kubelet keeps the hook in an annotation of the container.

json_string='"([^"\\]|\\.)*"'

# Decodes a string or a number that Go has written.
decode() {
  printf %b "$(printf '%s\n' "$1" | sed 's/^"//; s/"$//; s/\\\\/\\0134/g; s/\\"/"/g; s/\\u0026/\&/g; s/\\u003c/</g; s/\\u003e/>/g')"
}

# usage: annotation NAME FILE
annotation() {
  decode "$(grep -aoE "\"io.kubernetes.container.$1\": *$json_string" "$2" | sed -n '1s/^[^:]*: *//p')"
}

# usage: pre_stop PID SECONDS FILE
# FILE has containerd's description of the container. A Pod's author wrote the words, so the host's shell never evaluates them.
pre_stop() {
  pid=$1 limit=$2 description=$3
  annotation preStopHandler "$description" | grep -aoE "$json_string|[0-9]+" | {
    set --
    while read -r word; do
      word=$(decode "$word" && echo .)
      set -- "$@" "${word%.}"
    done
    case ${1-} in
    sleep) timeout "$limit" sleep "$3" ;;
    exec) shift 2 && exec_in_container "$@" ;;
    httpGet) shift && get_from_container "$@" ;;
    esac
  }
}

# The runtime gives the command the user, the environment and the confinement of its container. It needs the shim's mounts.
exec_in_container() {
  locate_container "$pid" || return
  runtime=$(cat "$bundle/runtime")
  states=$(value_of '"root' "$(cat "$bundle/options.json")")
  timeout -s KILL "$limit" nsenter -t "${shim##*/}" -m -C env "$(tr '\0' '\n' <"$shim/environ" | grep '^PATH=')" \
    "${runtime:-runc}" --root "${states:-/run/containerd/runc}/k8s.io" exec "${bundle##*/}" "$@"
}

get_from_container() {
  scheme=http path=''
  host=$(nsenter -t "$pid" -n ip -o address show scope global | sed -nE '1s/.* inet6? ([^ /]*).*/\1/p')
  while [ $# -gt 1 ]; do
    case $1 in
    host) host=$2 ;;
    port) port=$2 ;;
    path) path=${2#/} ;;
    scheme) [ "$2" != HTTPS ] || scheme=https ;;
    httpHeaders) shift && continue ;;
    name) printf '%s: %s\n' "$2" "$4" ;;
    esac
    shift 2
  done >"$description.headers"
  case $host in *:*) host=[$host] ;; esac
  named=$(annotation ports "$description" | tr '}' '\n' | grep -F "\"name\":\"$port\"" | sed -E 's/.*"containerPort":([0-9]+).*/\1/')
  nsenter -t "$pid" -n curl --disable --silent --globoff --insecure --noproxy '*' --max-time "$limit" \
    --header "@$description.headers" "$scheme://${host:-localhost}:${named:-$port}/$path"
}
