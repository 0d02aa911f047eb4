apiVersion: caxton/v1
kind: Agent
metadata:
  name: programs
  description: The programs of peer-workerd.
spec:
  http:
    - { method: POST, path: "/{id}/{program}", key: "{id}", public: true, requestsMax: 1000 }
  egress:
    - { host: http://model.invalid, idempotent: true }
