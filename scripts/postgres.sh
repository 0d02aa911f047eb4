#!/bin/sh
# Prints the path of the PostgreSQL server of the tests and benchmarks, and installs it if necessary. initdb is beside it.
exec sh "$(dirname "$0")/conda-program.sh" postgres postgresql 18.6
