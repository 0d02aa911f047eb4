apiVersion: caxton/v1
kind: Agent
metadata:
  name: round-trip
  description: The actor "first" asks the actor "second", which echoes, and replies with its answer.
