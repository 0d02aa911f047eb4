apiVersion: caxton/v1
kind: Agent
metadata:
  name: shop
spec:
  reentrant: true
  http:
    - { method: GET, path: /endless, streamMs: 1000 }
    - { method: GET, path: /feed, endsWithCaller: true }
    - { method: GET, path: /socket, websocket: true }
    - { method: GET, path: "/facts/{word}", public: true, users: true }
    - { method: POST, path: /files, bodyBytesMax: 4000000 }
    - { method: ANY, path: /* }
