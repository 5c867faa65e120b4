# Runs the README's two commands in a fresh clone. The other tiers are for .ci/run, which needs Debian.
name: README

on: [push, pull_request, workflow_dispatch]

permissions:
  contents: read

jobs:
  commands:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests read the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm start
        timeout-minutes: 10
      - run: npm test
        if: ${{ !cancelled() }}
