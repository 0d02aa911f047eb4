#!/bin/sh
# Prints the path of SeaweedFS, the S3 server of the tests, and installs it if necessary.
exec sh "$(dirname "$0")/conda-program.sh" weed seaweedfs 4.18
