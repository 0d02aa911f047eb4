apiVersion: caxton/v1
kind: Agent
metadata:
  name: lead
  description: Awards the documents of a study to workers, and files the report after an approval.
spec:
  # An approved report waits this long for the database if its study is cancelled.
  cancelGraceMs: 3600000
