# shellcheck shell=sh
# usage: unshare --mount sh -c "$(cat seaweedfs.sh)" DIRECTORY
# Serves S3 at 127.0.0.1:8333 for the key nico:right. The ports are fixed, so the caller provides a network namespace.
set -e
# The names of its Unix sockets are fixed too, so it gets its own /tmp, which may hide the binary.
cd "$(dirname "$(command -v weed)")"
mount --bind "$0" /tmp
export AWS_ACCESS_KEY_ID=nico AWS_SECRET_ACCESS_KEY=right
# The default port of its volume server is that of the operator's metrics.
exec ./weed server -s3 -dir=/tmp -ip=127.0.0.1 -volume.port=8090 -volume.max=32 \
  -master.volumeSizeLimitMB=256 -master.telemetry=false -master.peers=none 2>/dev/null
