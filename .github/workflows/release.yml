# Publishes the commit of a version tag to npm, with provenance. CONTRIBUTING.md describes the steps around it.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # The build runs the code of all development dependencies, so it has no right to publish.
  pack:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version-file: .nvmrc
          package-manager-cache: false
      - name: Compare the tag with package.json and the changelog
        run: |
          version=$(node --print 'require("./package.json").version')
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but package.json has the version $version."
            exit 1
          fi
          if ! grep --quiet --extended-regexp "^## $version - [0-9]{4}-[0-9]{2}-[0-9]{2}$" CHANGELOG.md; then
            echo "::error::CHANGELOG.md has no heading '## $version - YYYY-MM-DD'."
            exit 1
          fi
      - run: npm ci --no-audit --no-fund
      # npm accepts provenance only from the repository that package.json names.
      - name: Name this repository in package.json
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "bugs=$url/issues" "homepage=$url#readme"
      - run: npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: grapevine-rx-*.tgz
          if-no-files-found: error

  publish:
    needs: [ci, pack]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v5
        with:
          node-version: 24 # its npm supports trusted publishing
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      - uses: actions/download-artifact@v5
        with:
          name: package
      - run: npm publish ./grapevine-rx-*.tgz --provenance --access public
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }} # only for the first release
