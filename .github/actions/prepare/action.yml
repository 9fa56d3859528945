name: prepare
description: Prepares a privileged Debian container for the tests, and restores the caches.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
    - shell: bash
      run: |
        rustup component add clippy rustfmt
        git config --global safe.directory "$PWD"
        apt-get update
        apt-get install --yes --no-install-recommends kmod zstd
        modprobe --all br_netfilter iptable_nat overlay
        # Ubuntu's kernel would deny the user namespaces of Nix and bubblewrap.
        echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
        # The runner promises only 14 GB of free space.
        rm -rf /android/*
    - uses: actions/cache@v4
      with:
        path: |
          ~/.cache/nico-ci
          /usr/local/cargo/registry/cache
          target/tools
        key: ${{ github.job }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'scripts/prerequisites') }}
        restore-keys: check-
