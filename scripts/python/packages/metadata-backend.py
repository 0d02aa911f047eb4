"""Takes the place of maturin and setuptools while pip downloads source distributions.

pip asks their build backend for name and version. The real ones would have to be installed, and maturin would fetch crates.
"""

import shutil
from email import message_from_bytes
from pathlib import Path


def prepare_metadata_for_build_wheel(folder: str, config_settings: object = None) -> str:
    about = message_from_bytes(Path("PKG-INFO").read_bytes())
    info = Path(folder, f"{about['Name'].replace('-', '_')}-{about['Version']}.dist-info")
    info.mkdir()
    shutil.copy("PKG-INFO", info / "METADATA")
    return info.name
