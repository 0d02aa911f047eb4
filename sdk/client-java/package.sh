#!/bin/sh
# Builds the package into a folder: a Maven repository with the jar, its pom and its sources. Usage: package.sh OUT
set -eu
mkdir -p "${1:?usage: package.sh OUT}"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
rm -rf "$out/caxton-client-maven"
mvn compile jar:jar source:jar-no-fork deploy:deploy "-DaltDeploymentRepository=out::file:$out/caxton-client-maven"
