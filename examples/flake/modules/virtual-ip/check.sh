#!/bin/sh
# Succeeds if the API server on this machine is ready.
#
# Environment:
#   API_CERTIFICATE, API_KEY  the files of a client certificate, if the API server rejects anonymous requests
#   SUPERVISOR_PORT           another port that must answer, because clients use it at the same address
set -eu

request() { curl --silent --show-error --max-time 3 --noproxy '*' --insecure --output /dev/null "$@"; }

[ -z "${SUPERVISOR_PORT-}" ] || request "https://127.0.0.1:$SUPERVISOR_PORT/ping"
[ -z "${API_CERTIFICATE-}" ] || set -- --cert "$API_CERTIFICATE" --key "$API_KEY"
request --fail "$@" https://127.0.0.1:6443/readyz
