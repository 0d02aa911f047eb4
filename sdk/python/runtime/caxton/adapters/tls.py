"""Lets packages make the context of TLS that they hand to httpx. It has no effect: the node checks certificates."""

from types import ModuleType, SimpleNamespace
from typing import NoReturn


class SSLContext:
    verify_flags = options = 0

    def __init__(self, *arguments: object, **options: object) -> None:
        pass

    def _ignore(self, *arguments: object, **options: object) -> None:
        pass

    def _refuse(self, *arguments: object, **options: object) -> NoReturn:
        raise OSError("an agent has no sockets and no TLS of its own: use httpx.AsyncClient or ctx.fetch")

    load_default_certs = load_verify_locations = set_alpn_protocols = set_ciphers = _ignore
    load_cert_chain = wrap_bio = wrap_socket = _refuse


def adapt_ssl(module: ModuleType) -> None:
    paths = SimpleNamespace(cafile=None, capath=None, openssl_cafile="/none", openssl_capath="/none")
    vars(module).update(SSLContext=SSLContext, create_default_context=SSLContext, get_default_verify_paths=lambda: paths)
