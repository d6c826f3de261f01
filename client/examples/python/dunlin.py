"""For programs that import dunlin from this directory: loads the checkout's package in place of this module."""

import importlib.util
import sys
from pathlib import Path

_source = Path(__file__).resolve().parent.parent.parent / "python/src/dunlin/__init__.py"
_spec = importlib.util.spec_from_file_location(__name__, _source)
if not (_source.exists() and _spec and _spec.loader):
    raise ImportError(f"{__file__} works only inside a checkout: delete it, and run `pip install CHECKOUT/client/python`")
_package = sys.modules[__name__] = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(_package)
globals().update({name: getattr(_package, name) for name in _package.__all__})  # for programs that load this file by its path
