#!/bin/sh
set -eu
# Maven would prefer its copy of an earlier build with the same version.
rm -rf "$CACHE/maven/caxton/caxton-client/"[0-9]*
mvn --batch-mode --quiet "-Dmaven.repo.local=$CACHE/maven" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
# The driver reads JSON with Gson, which comes with gRPC.
javac -Xlint:all -Werror -cp 'target/dependency/*' shop/Driver.java Example.java Shout.java
