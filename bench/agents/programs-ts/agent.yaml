apiVersion: caxton/v1
kind: Agent
metadata:
  name: programs
