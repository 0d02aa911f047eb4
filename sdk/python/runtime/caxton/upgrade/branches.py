"""Finds the instructions of a function that some calls skip."""

from types import CodeType

from .files import instructions


def conditional_offsets(code: CodeType) -> set[int]:
    """Those after a `raise` do not count: a constructor that fails leaves no object."""
    steps = [*instructions(code)]
    found: set[int] = set()
    branch_end = 0
    is_handler = False
    for at, (offset, operation, argument) in enumerate(steps):
        if offset < branch_end:
            found.add(offset)
        is_handler |= operation == "PUSH_EXC_INFO"
        if operation.startswith(("POP_JUMP", "FOR_ITER", "JUMP_FORWARD")):
            # The distance counts from the next instruction.
            branch_end = max(branch_end, steps[at + 1][0] + 2 * argument)
        elif operation.startswith("RETURN_"):
            if is_handler:
                # The compiler moves `except` blocks to the end, so their offsets don't tell what a return skips.
                return {step[0] for step in steps}
            branch_end = len(code.co_code)
    return found
