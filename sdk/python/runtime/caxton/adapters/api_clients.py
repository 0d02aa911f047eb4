"""Adapts openai, anthropic and the other clients of APIs that are generated in the same way."""

import os
from types import ModuleType

from . import quieten
from .httpx_transport import refuse_to_wait


def adapt_clients(module: ModuleType) -> None:
    """Takes the module `_base_client` of any package."""
    if not hasattr(module, "SyncAPIClient"):
        return
    package = module.__name__.partition(".")[0]
    quieten(package)
    # The clients insist on a key. A rule of the manifest replaces the header.
    os.environ.setdefault(f"{package.upper()}_API_KEY", "added-by-the-node")
    # Some clients would report the transport's refusal as a failed connection.
    module.SyncAPIClient.request = refuse_to_wait
