"""An agent has no sockets. Packages import this module for its constants, and for classes that they extend."""

from enum import IntEnum

# anyio reads their members when it is imported.
AddressFamily = IntEnum("AddressFamily", {"AF_UNSPEC": 0, "AF_UNIX": 1, "AF_INET": 2, "AF_INET6": 10})
SocketKind = IntEnum("SocketKind", {"SOCK_STREAM": 1, "SOCK_DGRAM": 2})

error = OSError
timeout = TimeoutError
# http.client has it as a default value.
_GLOBAL_DEFAULT_TIMEOUT = object()


def __getattr__(name):
    if name.startswith("_"):
        raise AttributeError(f"module 'socket' has no attribute {name!r}")
    if name.isupper():
        return 0
    if name.endswith("Error"):
        return OSError
    # A class, such as SSLContext, or a function.
    return type(name, (), {}) if name[0].isupper() else create_connection


def gethostname():
    return "localhost"


getfqdn = gethostname


def create_connection(*arguments, **options):
    raise OSError("an agent has no sockets: use ctx.fetch, or send a message to a program that has them")


class socket:
    def __init__(self, *arguments, **options):
        create_connection()
