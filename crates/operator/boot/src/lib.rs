//! What a host needs to boot, and whether a NixOS system provides it.
