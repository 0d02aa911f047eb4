#!/bin/sh
set -eu
echo '{ "type": "module" }' >package.json
npm install --prefer-offline --no-audit --no-fund ./packages/*.tgz
