name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The tests create network namespaces and container engines, and install the packages that they need.
      # .ci/run also compares this commit with the released versions, but that script is not in this repository.
      - name: Run .ci/run (skips released.sh, the comparison with released versions)
        run: sudo env "PATH=$PATH" .ci/run
