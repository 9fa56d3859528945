#!/bin/sh
# Succeeds if the API server on this machine is ready.
#
# Environment: API_CERTIFICATE and API_KEY, the files of a client certificate, if the API server
# rejects anonymous requests.
set -eu

[ -z "${API_CERTIFICATE-}" ] || set -- --cert "$API_CERTIFICATE" --key "$API_KEY"
exec curl --silent --fail --max-time 3 --noproxy '*' --insecure --output /dev/null "$@" \
    https://127.0.0.1:6443/readyz
