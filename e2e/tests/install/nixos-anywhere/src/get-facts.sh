#!/bin/sh
# The real nixos-anywhere runs this on a machine; the stand-in does not.
exit 1
