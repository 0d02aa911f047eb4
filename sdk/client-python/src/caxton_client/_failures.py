"""Turns the errors of gRPC into ours. gRPC tells the reasons for a failed connection only in an English sentence."""

import re
from collections.abc import Collection
from typing import Any

import grpc

from ._errors import BY_STATUS, CaxtonError, UnavailableError
from .v1.error_pb2 import ErrorDetail
from .v1.message_pb2 import CallFailure

ERROR_TRAILER = "caxton-error-bin"
STATUSES = {status.value[0]: status for status in grpc.StatusCode}
NO_CONNECTION = re.compile(r"failed to connect to all addresses|DNS resolution failed|errors resolving")

# The pattern in gRPC's sentence, the end of our message, the hint, and whether a later attempt may succeed.
REASONS = [
    (
        "WRONG_VERSION_NUMBER",
        "does not use TLS.",
        "Write the endpoint without https://, or turn on TLS in the server with api.tls.",
        False,
    ),
    (
        "Hostname Verification|is not in peer certificate",
        "has a certificate for another name.",
        "Use a name that the certificate contains, add this name to the certificate, or pass 'tls_name'.",
        False,
    ),
    (
        "CERTIFICATE_VERIFY_FAILED",
        "has a certificate that this client does not trust.",
        "Pass the certificate of its authority as 'ca', and check that the server's certificate has not expired.",
        False,
    ),
    (
        "ALPN|NO_APPLICATION_PROTOCOL|Trying to connect an http1",
        "does not offer gRPC on this port.",
        "Use the port of api.grpc.port. Behind a proxy, let the proxy accept HTTP/2.",
        False,
    ),
    (
        "",
        "can't be reached.",
        "Check that it runs and that this is its port for gRPC. If it uses TLS, begin the endpoint with https://.",
        True,
    ),
]


class Refusal(grpc.RpcError):
    """The failure of a call on a stream, in the form that gRPC gives to that of a single call."""

    def __init__(self, status: grpc.StatusCode, text: str, trailer: bytes | None = None) -> None:
        self._status, self._text, self._trailer = status, text, trailer

    @staticmethod
    def of(answer: CallFailure) -> Refusal:
        status = STATUSES.get(answer.grpc_status, grpc.StatusCode.UNKNOWN)
        return Refusal(status, answer.error.message, answer.error.SerializeToString())

    def code(self) -> grpc.StatusCode:
        return self._status

    def details(self) -> str:
        return self._text

    def trailing_metadata(self) -> Any:
        return () if self._trailer is None else ((ERROR_TRAILER, self._trailer),)


def trailer_of(error: grpc.RpcError) -> bytes | None:
    """Returns the server's answer, encoded."""
    trailers: Any = error.trailing_metadata() or ()
    return next((value for key, value in trailers if key == ERROR_TRAILER), None)


def failure(error: grpc.RpcError, endpoint: str, tried: Collection[str]) -> CaxtonError:
    """Explains the failure of a call to `endpoint`. `tried` has all endpoints that the call has tried."""
    status, text = error.code().name, error.details() or ""
    trailer = trailer_of(error)
    is_answer = trailer is not None
    if trailer is not None:
        detail = ErrorDetail.FromString(trailer)
    elif status == "UNAVAILABLE":
        detail = _connection_failure(text, endpoint)
    elif status == "DEADLINE_EXCEEDED":
        hint = "Look at 'caxton node status' and the server's log."
        detail = ErrorDetail(code=status, message=f"The server at {endpoint} did not answer in time.", hint=hint)
    else:
        # A node sends its trailer with every error. So a proxy has ended the call, as it does when it loses its node.
        detail = ErrorDetail(code=status, message=text, retryable=status in ("UNKNOWN", "INTERNAL", "CANCELLED"))
    if status == "UNAVAILABLE" or not is_answer:
        detail.message += _list_of(tried)
    is_sent = is_answer or status != "UNAVAILABLE" or not NO_CONNECTION.match(text)
    return BY_STATUS.get(status, CaxtonError)(status, detail, is_answer, is_sent)


def unreachable(error: grpc.RpcError, endpoint: str, tried: Collection[str]) -> CaxtonError:
    """Explains that a call was never sent, because no node has answered a probe. `error` is that of one probe."""
    detail = _connection_failure(error.details() or "", endpoint)
    detail.message += _list_of(tried)
    return UnavailableError("UNAVAILABLE", detail, is_answer=False, is_sent=False)


def _connection_failure(text: str, endpoint: str) -> ErrorDetail:
    _, message, hint, retryable = next(reason for reason in REASONS if re.search(reason[0], text))
    return ErrorDetail(
        code="UNAVAILABLE", message=f"The server at {endpoint} {message}", hint=hint, retryable=retryable
    )


def _list_of(tried: Collection[str]) -> str:
    return f" Tried: {', '.join(sorted(tried))}." if len(tried) > 1 else ""
