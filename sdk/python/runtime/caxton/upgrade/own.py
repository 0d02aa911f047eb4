"""The build replaces this file: see src/compile/languages/python.ts."""

# Paths of the author's files. All others belong to packages.
OWN: set[str] = set()
