version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
  # A renamed value keeps its earlier name as a deprecated alias.
  except:
    - ENUM_NO_ALLOW_ALIAS
  # The health contract belongs to gRPC, the HTTP rule to Google; their names are not ours to choose.
  ignore:
    - proto/grpc
    - proto/google
breaking:
  use:
    - FILE
