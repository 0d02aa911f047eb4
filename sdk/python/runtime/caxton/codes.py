"""Codes in messages. docs/reference/agent-abi.md explains them, and a test compares them with the host's."""

WANTS_REPLY = 1
REPLY = 2
FAILURE = 4
TIMER = 8
CANCEL = 32

NOTICE_CORRELATION = 0
SHIELD_HEADER = "caxton-shield"
CANCEL_HEADER = "caxton-cancel"

INFORM = 0
REQUEST = 1
# fmt: off
PERFORMATIVES = (
    "inform", "request", "query-if", "query-ref", "cfp", "propose", "accept-proposal", "reject-proposal", "agree",
    "refuse", "failure", "not-understood", "subscribe", "cancel", "confirm", "disconfirm", "inform-if", "inform-ref",
    "propagate", "proxy", "request-when", "request-whenever",
)
# fmt: on

OCTETS = 0
JSON = 1
TEXT = 2
CONTENT_TYPES = ("application/octet-stream", "application/json", "text/plain")

# The code of a performative or content type without a code. An extension has its name.
OTHER = 255

TAG_CONVERSATION_ID = 1
TAG_REPLY_WITH = 2
TAG_IN_REPLY_TO = 3
TAG_REPLY_BY = 4
TAG_ONTOLOGY = 5
TAG_LANGUAGE = 6
TAG_PROTOCOL = 7
TAG_PERFORMATIVE = 8
TAG_CONTENT_TYPE = 9
TAG_HEADER = 10
TAG_ERROR_CODE = 12
