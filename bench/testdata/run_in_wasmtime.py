"""Usage: run_in_wasmtime.py CACHE MODULE [ARGUMENT]...

Runs a command with wasmtime's defaults. CACHE is a file that keeps the compiled code for the next run.
"""

import sys
from pathlib import Path

from wasmtime import Engine, ExitTrap, Func, Linker, Module, Store, WasiConfig


def main(cache: Path, arguments: list[str]) -> int:
    engine = Engine()
    if not cache.exists():
        cache.write_bytes(Module.from_file(engine, arguments[0]).serialize())
    store, linker, wasi = Store(engine), Linker(engine), WasiConfig()
    wasi.argv = ["work", *arguments[1:]]
    wasi.inherit_stdin()
    wasi.inherit_stdout()
    wasi.inherit_stderr()
    store.set_wasi(wasi)
    linker.define_wasi()
    start = linker.instantiate(store, Module.deserialize_file(engine, str(cache))).exports(store)["_start"]
    assert isinstance(start, Func)
    try:
        start(store)
    except ExitTrap as ended:
        return ended.code
    return 0


sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
