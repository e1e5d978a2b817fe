name: Install on Ubuntu

on:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

jobs:
  tour:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Build a release for a local web server
        run: |
          openssl ecparam -name prime256v1 -genkey -noout -out "$RUNNER_TEMP/key.pem"
          npm run release -- --url http://127.0.0.1:8099 --key "$RUNNER_TEMP/key.pem"
          mkdir dist/download
          ln -s ../release "dist/download/v$(jq -r .version package.json)"
      - name: Install it
        shell: bash
        run: |
          python3 -m http.server --bind 127.0.0.1 --directory dist 8099 &
          curl -fsS --retry 5 --retry-connrefused http://127.0.0.1:8099/release/install.sh | sudo sh -s -- --name prod
          kill $!
      - name: Run the tour of the README
        shell: bash
        run: |
          sed -n '/<!-- tour/,/<!-- .tour/p' README.md | grep '^[a-z]' | sed 's/^npx //' >tour.sh
          sudo sh -ex tour.sh | tee tour.log
          grep 'Welcome from Trellis, visitor 2' tour.log
      - name: Show the logs
        if: failure()
        run: sudo journalctl -u 'trellis*' --no-pager
