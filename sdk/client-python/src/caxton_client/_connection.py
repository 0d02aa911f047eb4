"""The calls to a server or to the nodes of a cluster.

1. A call is repeated only if making it twice has the effect of making it once, or if it was never sent.
2. All calls go to the same node until it fails, so that a call sees the effects of earlier calls at once.
3. When a node fails, the other nodes are tried without a delay.
4. No attempt starts after the deadline of its call, or after its scope is cancelled.
"""

import random
import re
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

import grpc
from google.protobuf.message import Message

from ._endpoints import Node
from ._errors import CaxtonError
from ._failures import failure, unreachable
from ._transport import Metadata, Scope, Transport
from .v1.message_pb2 import OutgoingMessage

Token = str | Callable[[], str] | None

BACKOFF_FIRST = 0.05
BACKOFF_MAX = 2.0
# Largest random extension of a delay, as a fraction of it. Keeps many clients from repeating at once.
JITTER = 0.5
# Seconds that each node has to answer a probe, in each round. A slow connection goes on from round to round.
PROBE_ROUNDS = (0.25, 0.5, 1.0, 2.0, 4.0)
PROBE = "/grpc.health.v1.Health/Check"
# Longest timeout: 24 days. The server reads the milliseconds of a deadline as a signed 32-bit number.
TIMEOUT_MAX = 24 * 86_400
# Default for deployments, in which the server compiles the sources and runs the module once.
DEPLOY_TIMEOUT = 300.0
REPEATABLE = re.compile(
    r"/(Get|List|Trace|Cancel|Deploy|Suspend|Resume|RollBack|Pin|Unpin)[A-Z]\w*$|Rollout$|/SetFlag$"
)


@dataclass
class Attempts:
    """The progress of one call."""

    deadline: float
    failed: int = 0
    tried: set[str] = field(default_factory=set)
    uncertain_since: float | None = None
    """Start of the first attempt that may have taken effect. Only the wall clock runs while the machine sleeps."""

    @property
    def time_left(self) -> float:
        return max(0.001, self.deadline - time.monotonic())

    def stamp(self, message: OutgoingMessage) -> OutgoingMessage:
        """Called just before an attempt is written. `OutgoingMessage.retry_age_ms` in message.proto says why."""
        if self.uncertain_since is not None:
            message.retry_age_ms = min(max(0, int((time.time() - self.uncertain_since) * 1000)), 2**32 - 1)
        return message


class Connection:
    def __init__(
        self,
        transport: Transport,
        nodes: list[Node],
        token: Token,
        timeout: float,
        attempts_max: int | None,
        in_order: bool,
    ) -> None:
        self.transport = transport
        self.renews_token = callable(token)
        self._token = token
        self._metadata = () if callable(token) else _metadata_of(token)
        self.timeout = _checked(timeout)
        self.scope = Scope()
        self._attempts_max = attempts_max
        self._nodes = nodes
        self._lock = threading.Lock()
        self._current = 0 if in_order else random.randrange(len(self._nodes))
        self._is_reachable = False

    @property
    def metadata(self) -> Metadata:
        return _metadata_of(self._token()) if callable(self._token) else self._metadata

    @property
    def current(self) -> Node:
        return self._nodes[self._current]

    def attempts(self, timeout: float | None = None) -> Attempts:
        return Attempts(time.monotonic() + (self.timeout if timeout is None else _checked(timeout)))

    async def manage(self, path: str, request: Message, timeout: float | None) -> bytes:
        """Calls any method of the API that does not stream."""
        if timeout is None and path.endswith("/DeployAgent"):
            timeout = max(self.timeout, DEPLOY_TIMEOUT)
        is_repeatable = REPEATABLE.search(path) is not None
        attempts = self.attempts(timeout)
        return await self.repeating(
            lambda: self.attempt(path, lambda _: request, attempts, self.metadata, self.scope),
            attempts,
            self.scope,
            is_repeatable,
        )

    async def repeating[T](
        self, attempt: Callable[[], Awaitable[T]], attempts: Attempts, scope: Scope, is_repeatable: bool = True
    ) -> T:
        while True:
            started = time.time()
            try:
                return await attempt()
            except CaxtonError as error:
                if attempts.uncertain_since is None and not error.no_effect:
                    attempts.uncertain_since = started
                error.no_effect = attempts.uncertain_since is None
                if (error.is_sent and not is_repeatable) or not await self.may_repeat(error, attempts, scope):
                    raise

    async def attempt(
        self,
        path: str,
        request: Callable[[float], Message],
        attempts: Attempts,
        metadata: Metadata,
        scope: Scope,
        grace: float = 0,
    ) -> bytes:
        """`request` gets the seconds that are left. The server has `grace` more to answer that the time is over."""
        node = await self.node(attempts, scope)
        left = attempts.time_left
        payload = request(left).SerializeToString()
        try:
            return await self.transport.call(node, path, payload, metadata, left + grace, scope)
        except grpc.RpcError as error:
            raise self.failed(error, node, attempts) from error

    async def node(self, attempts: Attempts, scope: Scope) -> Node:
        """Returns the node to call. Probes find one that answers, so that a silent one can't use up the time."""
        with self._lock:
            order = self._nodes[self._current :] + self._nodes[: self._current]
            if self._is_reachable or len(order) == 1:
                return order[0]
        errors: dict[Node, grpc.RpcError] = {}
        for patience in PROBE_ROUNDS:
            for node in order:
                attempts.tried.add(node.endpoint)
                try:
                    await self.transport.call(node, PROBE, b"", (), min(patience, attempts.time_left), scope)
                except grpc.RpcError as error:
                    if error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                        errors[node] = error
                        continue
                with self._lock:
                    if not self._is_reachable:
                        self._current, self._is_reachable = self._nodes.index(node), True
                    return self._nodes[self._current]
            have_all_failed = all(error.code() == grpc.StatusCode.UNAVAILABLE for error in errors.values())
            if have_all_failed or time.monotonic() >= attempts.deadline:
                break
        raise unreachable(errors[node], node.endpoint, attempts.tried) from errors[node]

    def failed(self, error: grpc.RpcError, node: Node, attempts: Attempts) -> CaxtonError:
        """Explains a failed attempt. If the node is the cause, the next attempt goes to another one."""
        with self._lock:
            if node is self._nodes[self._current]:
                if error.code() == grpc.StatusCode.UNAVAILABLE:
                    self._current, self._is_reachable = (self._current + 1) % len(self._nodes), False
                elif error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                    self._is_reachable = False
        attempts.tried.add(node.endpoint)
        return failure(error, node.endpoint, attempts.tried)

    async def may_repeat(self, error: CaxtonError, attempts: Attempts, scope: Scope) -> bool:
        """Waits for the delay before the next attempt. Returns False if there must be none."""
        attempts.failed += 1
        rounds, nodes_left = divmod(attempts.failed, len(self._nodes) if error.status == "UNAVAILABLE" else 1)
        delay = 0.0
        if not nodes_left:
            if not error.retryable or (self._attempts_max is not None and rounds >= self._attempts_max):
                return False
            backoff = min(BACKOFF_MAX, BACKOFF_FIRST * 2 ** min(rounds - 1, 16))
            delay = (error.retry_after or backoff) * random.uniform(1, 1 + JITTER)
        if time.monotonic() + delay >= attempts.deadline:
            return False
        await self.transport.sleep(delay, scope)
        return True


def _checked(timeout: float) -> float:
    if not timeout >= 0:
        raise ValueError(f"timeout must be 0 or more seconds, found {timeout}")
    return min(timeout, TIMEOUT_MAX)


def _metadata_of(token: str | None) -> Metadata:
    # A token that was read from a file ends with a newline.
    secret = (token or "").strip()
    # The error of gRPC would show the token.
    if not (secret.isascii() and secret.isprintable()):
        raise ValueError("The token has a line break or a character that is not ASCII.")
    return (("authorization", f"Bearer {secret}"),) if secret else ()
