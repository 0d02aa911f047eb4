apiVersion: caxton/v1
kind: Agent
metadata:
  name: chat
  description: A chat with the package openai.
spec:
  limits:
    memoryPagesMax: 1024
  egress:
    - host: http://model.invalid
