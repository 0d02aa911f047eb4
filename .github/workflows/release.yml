# This workflow has been checked with actionlint, but has never run on GitHub.
# Builds the files of a release for a version tag, and publishes nothing.
name: Release
on:
  push: { tags: ["v*"] }
permissions: { contents: read }

jobs:
  nightly:
    uses: ./.github/workflows/nightly.yml

  release:
    needs: nightly
    runs-on: ubuntu-24.04
    # The scripts download Debian packages, and some tests need root and network namespaces.
    container: { image: "buildpack-deps:bookworm", options: --privileged --init --shm-size 10g }
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - uses: ./.github/actions/tools
      - name: Check the tag and the signing key
        env:
          SIGNING_KEY: ${{ secrets.RELEASE_SIGNING_KEY }}
        run: |
          test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
          printf '%s\n' "${SIGNING_KEY:?Set the secret RELEASE_SIGNING_KEY}" >"$RUNNER_TEMP/key.asc"
      - name: Install the packaging tools
        run: |
          apt-get install -y --no-install-recommends apt-utils buildah createrepo-c gnupg rpm skopeo
          micromamba create --yes --prefix "$RUNNER_TEMP/helm" --override-channels --channel conda-forge kubernetes-helm=4.2.0
          echo "$RUNNER_TEMP/helm/bin" >>"$GITHUB_PATH"
      - run: npm run release -- --signing-key "$RUNNER_TEMP/key.asc" --url "${URL:?Set the variable RELEASE_URL}"
        env:
          URL: ${{ vars.RELEASE_URL }}
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            dist
            !dist/folders
