name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  install:
    uses: ./.github/workflows/install.yml

  publish:
    needs: install
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
      - name: Build and sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          printf '%s\n' "${RELEASE_KEY:?add the secret RELEASE_KEY}" >"$RUNNER_TEMP/key.pem"
          unset RELEASE_KEY
          npm run release -- --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases" --key "$RUNNER_TEMP/key.pem"
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          repository=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          cat >notes.md <<NOTES
          Install the first host:

              curl -fsSL $repository/releases/download/$GITHUB_REF_NAME/install.sh | sudo sh -s -- --name prod

          Or read the [changelog]($repository/blob/$GITHUB_REF_NAME/CHANGELOG.md), and upgrade a cluster:

              trellis upgrade --all --release ${GITHUB_REF_NAME#v}
          NOTES
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md \
            --prerelease=${{ contains(github.ref_name, '-') }} dist/release/*
