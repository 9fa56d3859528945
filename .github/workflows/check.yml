# All that a pull request or a release needs.
name: check
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.100-bookworm
      # The tests make hosts of namespaces. Their Pods need the controllers of the machine's root cgroup.
      options: --privileged --init --cgroupns=host
      volumes: ["/lib/modules:/lib/modules:ro", "/usr/local/lib/android:/android"]
    steps:
      - uses: actions/checkout@v5
      - uses: ./.github/actions/prepare
      - run: .ci/run
