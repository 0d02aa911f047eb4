"""Finds out from endpoints where to connect, and how."""

import re
from collections.abc import Iterable
from dataclasses import dataclass

import grpc

ENDPOINT = re.compile(
    r"(?:(?P<scheme>https?)://)?(?P<host>\[[^\s\[\]]+\]|[^\s:/\[\]]+)(?::(?P<port>[0-9]{1,5}))?(?(scheme)/?)",
    re.IGNORECASE,
)
DEFAULT_PORTS = {"http": "80", "https": "443"}
# Hosts on this machine, which a proxy of `https_proxy` could not reach.
LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|\[::1\]", re.IGNORECASE)

CHANNEL_OPTIONS = (
    ("grpc.max_receive_message_length", -1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 2000),
    # Despite its name, this is the time that a node has to accept a connection.
    ("grpc.min_reconnect_backoff_ms", 5000),
    # A new client must not inherit the back-off of another one.
    ("grpc.use_local_subchannel_pool", 1),
    # A restarted container may have another address. By default gRPC would look for it after 30 s.
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    # While a call waits for its answer, the client checks whether the node is still there.
    ("grpc.keepalive_time_ms", 5000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    # The window of HTTP/2 must not grow: the renewal of a lease waits behind all data in flight.
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 1024 * 1024),
)


@dataclass(frozen=True)
class Node:
    endpoint: str
    target: str
    credentials: grpc.ChannelCredentials | None
    options: tuple[tuple[str, int | str], ...]


Pem = str | bytes | None


def nodes_of(endpoint: str | Iterable[str], ca: Pem, cert: Pem, key: Pem, tls_name: str | None) -> list[Node]:
    texts = [endpoint] if isinstance(endpoint, str) else endpoint
    endpoints = dict.fromkeys(each.strip() for text in texts for each in text.split(","))
    if not endpoints:
        raise ValueError("The list of endpoints is empty.")
    if (cert is None) != (key is None):
        raise ValueError("A client certificate needs both 'cert' and 'key'.")
    pems = _pem("ca", "certificate", ca), _pem("key", "key", key), _pem("cert", "certificate", cert)
    nodes = [_node_of(each, grpc.ssl_channel_credentials(*pems), tls_name) for each in endpoints]
    secure = [node.endpoint for node in nodes if node.credentials]
    plain = [node.endpoint for node in nodes if not node.credentials]
    if secure and plain:
        raise ValueError(f"{secure[0]} uses TLS, but {plain[0]} does not: begin all endpoints with https://, or none.")
    if plain and cert is not None:
        raise ValueError(f"A client certificate needs TLS: begin {plain[0]} with https://.")
    return nodes


def _pem(name: str, content: str, given: Pem) -> bytes | None:
    pem = given.encode() if isinstance(given, str) else given
    if pem is not None and not (isinstance(pem, bytes) and b"-----BEGIN" in pem):
        raise ValueError(f"'{name}' has no {content} in PEM. Pass the content of the file, not its name.")
    return pem


def _node_of(endpoint: str, credentials: grpc.ChannelCredentials, tls_name: str | None) -> Node:
    match = ENDPOINT.fullmatch(endpoint)
    if match is None or not (match["scheme"] or match["port"]) or int(match["port"] or 0) > 65535:
        example = "127.0.0.1:50051, or https://example.org:50051 for TLS"
        raise ValueError(f'"{endpoint}" is not an endpoint such as {example}.')
    scheme = (match["scheme"] or "http").lower()
    # Without "dns:", gRPC would take a host such as "unix" for a kind of address.
    target = f"dns:///{match['host']}:{match['port'] or DEFAULT_PORTS[scheme]}"
    options = (*CHANNEL_OPTIONS, ("grpc.enable_http_proxy", 0 if LOOPBACK.fullmatch(match["host"]) else 1))
    if scheme == "http":
        return Node(endpoint, target, None, options)
    name = [("grpc.ssl_target_name_override", tls_name)] if tls_name else []
    return Node(endpoint, target, credentials, (*options, *name))
