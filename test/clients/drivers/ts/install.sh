#!/bin/sh
set -eu
echo '{ "type": "module" }' >package.json
# The other tests run the library's source on the newest Node.js. These run its package on the oldest.
npm install --no-audit --no-fund --ignore-scripts=false ./packages/*.tgz node@20.20.2
esbuild main.ts --outfile=main.js --log-level=warning
