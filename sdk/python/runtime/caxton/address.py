"""Addresses of actors. Programs write keys as they are, and the host wants them escaped."""

_PLAIN = frozenset(b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_")


def address(namespace: str, agent: str, key: str) -> str:
    return f"{namespace}/{agent}/{key}"


def escaped(plain: str) -> bytes:
    """Escapes the key of an address. The host completes an address without a key."""
    # Raises for half of a surrogate pair. With a replacement, different keys would become one actor.
    utf8 = plain.encode()
    if plain.count("/") < 2:
        return utf8
    namespace, agent, key = utf8.split(b"/", 2)
    if not _PLAIN.issuperset(key):
        key = b"".join(b"%c" % byte if byte in _PLAIN else b"~%02X" % byte for byte in key)
    return b"%b/%b/%b" % (namespace, agent, key)


def plain(escaped_address: str) -> str:
    """The name of a client has no slash and stays as it is."""
    if "~" not in escaped_address or "/" not in escaped_address:
        return escaped_address
    first, *others = escaped_address.encode().split(b"~")
    return b"".join([first, *(bytes([int(part[:2], 16)]) + part[2:] for part in others)]).decode()
