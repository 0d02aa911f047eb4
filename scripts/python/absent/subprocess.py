"""An agent has no processes. Packages import this module for its constants, and for classes that they extend."""

PIPE = STDOUT = DEVNULL = -1


class SubprocessError(Exception):
    pass


class Popen:
    def __init__(self, *arguments, **options):
        raise OSError("an agent has no processes")


def run(*arguments, **options):
    raise OSError("an agent has no processes")


class CalledProcessError(SubprocessError):
    pass


class TimeoutExpired(SubprocessError):
    pass


class CompletedProcess[Output]:
    pass
