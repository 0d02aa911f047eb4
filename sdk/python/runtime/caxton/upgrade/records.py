"""The numbers of the stored format. Every later runtime must read it: see docs/storage-format.md."""

import struct

FORMAT = 1
# Operation, number of nodes that the record refers to, and length of its data.
HEAD = struct.Struct("<BII")
RESULT, LEAVES, EMPTY, FILL, ITEMS, MAKE, STATE, LONG, PART = range(9)
# Added to the operation if the data is from `pickle`, and not from `marshal`.
PICKLED = 128
