apiVersion: caxton/v1
kind: Agent
metadata:
  name: chat
  description: A chat whose answers stream to the browser, and continue after a reload.
spec:
  # A page that was reloaded asks for the answer while it is being written.
  reentrant: true
  # Everybody who reaches the node can chat, and everybody who knows the id of a chat can read it.
  # Before you publish this, replace `public` with `users`: see docs/agents/web.md.
  http:
    - { method: GET, path: /, public: true }
    - { method: ANY, path: "/chats/{id}/*", key: "{id}", public: true, cancellable: true }

  # For a real model, remove the # from the lines below, and start the node with CAXTON_SECRET_MODEL=<your key>.
  # Any server that speaks the protocol of OpenAI works. The agent never sees the key.
  # config:
  #   url: https://api.openai.com/v1
  #   model: gpt-5-mini
  # egress:
  #   - host: https://api.openai.com
  #     methods: [POST]
  #     headers: { authorization: "Bearer {{secrets.model}}" }
  #     idempotent: true
