#!/bin/sh
# Runs Checkstyle on the library and its driver, compiles with warnings as errors, and runs the tests of Java's habits.
set -eu
cd "$(dirname "$0")"
mvn checkstyle:check test
