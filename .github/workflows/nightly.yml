# All checks, also with the older versions of Node and of the frameworks that docs/reference/platforms.md lists.
name: Nightly

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml
    with:
      all-versions: true
