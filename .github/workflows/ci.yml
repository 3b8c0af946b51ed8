name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      EVERYTHING: ${{ github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
    container:
      # .ci/install installs Debian's packages, as root.
      image: golang:1.27-trixie
      # The tests of packages use mounts and network namespaces, and others keep files in memory.
      options: --init --privileged --shm-size 6g
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build the previous release from the history
          persist-credentials: false
      - name: Trust the checkout, which belongs to the runner's user
        run: git config --global --add safe.directory '*'
      # Debian's versions of these are too old.
      - uses: actions/setup-node@v4
        with:
          node-version: "26"
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: actions/setup-java@v4
        if: env.EVERYTHING == 'true'
        with:
          distribution: temurin
          java-version: "25"
      - name: Install what .ci/install does not
        if: env.EVERYTHING == 'true'
        run: apt-get update -qq && apt-get install -y -qq bzip2 rustup && rustup default stable
      - uses: mamba-org/setup-micromamba@v2
        if: env.EVERYTHING == 'true'
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run
        if: env.EVERYTHING == 'false'
        timeout-minutes: 90
      - run: .ci/install && make test-all
        if: env.EVERYTHING == 'true'
        timeout-minutes: 345 # leaves time to upload the logs
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: test-results
          path: |
            bin/test-results
            bin/system-failures

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: "*/go.sum"
      - name: govulncheck
        run: make vulncheck
