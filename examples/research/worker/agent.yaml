apiVersion: caxton/v1
kind: Agent
metadata:
  name: worker
  description: Bids for documents, has pandas compute their figures, and has a model explain them.
spec:
  # A worker goes on bidding while it has jobs.
  reentrant: true
