"""The build replaces this file: see src/actors/deploy/languages/python.ts."""

# Paths of the author's files. All others belong to packages.
OWN: set[str] = set()
# Packages that might be the author's, because the upload did not say which files are.
GUESSED: list[str] = []
