version: v2
inputs:
  - directory: .
    paths:
      - proto/caxton
managed:
  enabled: true
  override:
    - file_option: go_package
      path: caxton
      value: caxton/client/caxtonv1
    # A Go program panics if two of its packages register the same proto file, so the stubs import Google's package.
    - file_option: go_package
      path: google/api
      value: google.golang.org/genproto/googleapis/api/annotations
plugins:
  - local: protoc-gen-go
    out: .
    opt: module=caxton/client
  - local: protoc-gen-go-grpc
    out: .
    opt: module=caxton/client
