"""Prints the licences of the packages in sources/, and of the crates that were compiled for WebAssembly.

Usage: notices.py MESSAGES, in the folder of the build. MESSAGES is the output of `cargo build --message-format=json`.
"""

import json
import re
import sys
from collections.abc import Iterator
from email import message_from_bytes
from pathlib import Path

# Name, version, SPDX expression, and the folder with the texts.
Component = tuple[str, str, str, Path]

LICENCE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)


def packages() -> Iterator[Component]:
    for folder in Path("sources").iterdir():
        [path] = [*folder.glob("PKG-INFO"), *folder.glob("*.dist-info/METADATA")]
        about = message_from_bytes(path.read_bytes())
        name = about["Name"].lower().replace("_", "-")
        yield name, about["Version"], about["License-Expression"] or about["License"], folder


def crates(messages: Path) -> Iterator[Component]:
    """Leaves out the crates that are part of a package or of Rust, because their licences cover them."""
    for message in map(json.loads, messages.read_text().splitlines()):
        is_linked = any("/wasm32-wasip1/" in name for name in message.get("filenames", ()))
        if is_linked and message["package_id"].startswith("registry+"):
            manifest = Path(message["manifest_path"])
            text = manifest.read_text().partition("\n[package]\n")[2].partition("\n[")[0]
            fields = dict(re.findall(r'^(\w+) = "(.*)"$', text, re.MULTILINE))
            yield fields["name"], fields["version"], re.sub(" */ *", " OR ", fields["license"]), manifest.parent


def main() -> None:
    for name, version, licence, folder in sorted({*packages(), *crates(Path(sys.argv[1]))}):
        files = sorted(path for path in folder.rglob("*") if path.is_file() and LICENCE_FILE.match(path.name))
        texts = dict.fromkeys(path.read_bytes() for path in files)
        sys.stdout.buffer.write(f"\n==== {name} {version} {licence}\n\n".encode() + b"\n".join(texts))


main()
