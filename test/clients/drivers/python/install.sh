#!/bin/sh
set -eu
python3 -m venv venv
# The last two have modules and descriptors that stubs often clash with.
venv/bin/pip install --quiet --disable-pip-version-check --only-binary :all: packages/*.whl grpcio==1.86.1 protobuf==7.37.1 \
  googleapis-common-protos==1.76.1 grpcio-health-checking==1.86.1
venv/bin/python -W error -c 'import caxton_client, google.api.annotations_pb2, grpc_health.v1.health_pb2'
