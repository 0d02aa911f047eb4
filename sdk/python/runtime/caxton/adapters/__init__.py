"""Adapts installed packages to an agent, which has no sockets and threads. Each module is changed when its import ends."""

import logging
import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

Adapt = Callable[[ModuleType], None]


def install() -> None:
    sys.meta_path.insert(0, _Finder)


def after_top_level() -> None:
    """Does once for all actors what packages leave to their first call."""
    if "anyio" in sys.modules:
        from .rehearsal import rehearse

        rehearse()


def _adapter_of(name: str) -> Adapt | None:
    package, _, inner = name.partition(".")
    if inner == "_transports.default" and package in ("httpx", "httpx2"):
        from .httpx_transport import adapt_transports

        return adapt_transports
    if inner == "_base_client":
        from .api_clients import adapt_clients

        return adapt_clients
    if name == "ssl":
        from .tls import adapt_ssl

        return adapt_ssl
    return _ADAPTERS.get(name)


def _adapt_thread_pool(module: ModuleType) -> None:
    def submit(self: Any, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        """Calls the function at once. LangGraph's `invoke` runs nodes and writes checkpoints in a pool."""
        future = module._base.Future()
        try:
            future.set_result(function(*arguments, **options))
        except Exception as error:
            future.set_exception(error)
        return future

    module.ThreadPoolExecutor.submit = submit


def _adapt_anyio(module: ModuleType) -> None:
    async def run_sync(func: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Calls the function at once, as `asyncio.to_thread` does."""
        return func(*args)

    vars(module)["run_sync"] = run_sync


def _replace_truststore(module: ModuleType) -> None:
    """Lets httpcore2 be imported, as pydantic-ai does. The real module needs OpenSSL, but the node checks certificates."""
    import ssl

    vars(module).update(SSLContext=ssl.SSLContext, inject_into_ssl=lambda: None)


def _adapt_sse_starlette(module: ModuleType) -> None:
    """Its watcher would poll for the end of the process forever, and so keep the actor awake and on its version."""
    vars(module)["_ensure_watcher_started_on_this_loop"] = lambda: None


_ADAPTERS: dict[str, Adapt] = {
    "anyio.to_thread": _adapt_anyio,
    "concurrent.futures.thread": _adapt_thread_pool,
    "sse_starlette.sse": _adapt_sse_starlette,
    "truststore": _replace_truststore,
}


class _Finder:
    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        adapt = _adapter_of(name)
        if adapt is None:
            return None
        for finder in sys.meta_path:
            if finder is not _Finder and (spec := finder.find_spec(name, path, target)) is not None:
                spec.loader = _Loader(spec.loader, adapt)  # type: ignore[assignment]
                return spec
        return None


class _Loader:
    def __init__(self, loader: Any, adapt: Adapt) -> None:
        self._loader, self._adapt = loader, adapt

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        if self._adapt is not _replace_truststore:
            self._loader.exec_module(module)
        self._adapt(module)


def quieten(package: str) -> None:
    """Gives a package the level that loggers have elsewhere. An agent's log takes all levels, and so would get each prompt."""
    logger = logging.getLogger(package)
    logger.setLevel(logger.level or logging.WARNING)
