# Publishes the course and the manual with GitHub Pages. docs/teaching.md has the steps.
name: Site

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: site

jobs:
  build:
    # A push to a repository that has not turned on Pages builds nothing.
    if: github.event_name == 'workflow_dispatch' || github.event.repository.has_pages
    runs-on: ubuntu-24.04 # it has make and npm
    timeout-minutes: 30
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7 # it reads .python-version
      - id: pages
        uses: actions/configure-pages@v6
      - run: make site ARGS="--address $ADDRESS --repository $GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          ADDRESS: ${{ steps.pages.outputs.base_url }}
      - name: Check that the site has its kernel and its search, which a failed download would leave out
        run: ls build/site/kernel-*/worker.js build/site/assets/search.js
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site

  deploy:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
