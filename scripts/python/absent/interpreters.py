"""An agent has one interpreter. anyio imports these modules, and the classes of their errors."""


def __getattr__(name: str) -> type[OSError]:
    if name.startswith("_"):
        raise AttributeError(name)
    return OSError
