# When a version tag is pushed, publishes the tarball that CI tested to npm, with provenance and without a token.
# docs/internals/releases.md describes the whole release process.
# Actions are pinned by commit, because anyone who could move their tags could otherwise tamper with the package.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+', 'v[0-9]+.[0-9]+.[0-9]+-*']

permissions:
  contents: read

jobs:
  # Uploads the `package` artifact. This job runs code from our dev dependencies, so it has no permission to publish.
  ci:
    uses: ./.github/workflows/nightly.yml

  version:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - name: Check that the tag matches package.json and the changelog
        run: |
          version=$(node --print 'require("./package.json").version')
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but the version in package.json is $version."
            exit 1
          fi
          if ! grep --quiet --extended-regexp "^## $version - [0-9]{4}-[0-9]{2}-[0-9]{2}$" CHANGELOG.md; then
            echo "::error::CHANGELOG.md has no heading '## $version - YYYY-MM-DD'."
            exit 1
          fi

  publish:
    needs: [ci, version]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: package
      - run: npm publish ./grapevine-rx-*.tgz --provenance --access public --tag "$DIST_TAG"
        env:
          DIST_TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
