#!/bin/sh
set -eu
echo '{ "type": "module" }' >package.json
npm install --no-audit --no-fund ./packages/*.tgz
esbuild main.ts --outfile=main.js --log-level=warning
