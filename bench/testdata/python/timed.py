"""For each path in the arguments, prints the time of one call in the best of several rounds."""

import difflib
import html
import json
import re
import sys
import time
import tomllib
from collections.abc import Callable

ROUNDS = 5
ROUND_NS = 20_000_000

LOG = [f"10.0.{n % 7}.{n * 31 % 251} user{n * n % 97}@example.com GET /items/{n * 7919 % 1000}\n" for n in range(300)]
SETTINGS = "".join(f'[host{n}]\nname = "Host {n}"\nports = [80, {8000 + n}]\n' for n in range(30))


def items() -> list[dict[str, object]]:
    return [{"id": n, "name": f"Item <{n}> & co", "price": n * 37 % 1000 / 10} for n in range(100)]


WORK: dict[str, Callable[[], object]] = {
    "/json": lambda: json.dumps(items()),
    "/page": lambda: "".join(f"<td>{html.escape(str(value))}" for item in items() for value in item.values()),
    "/regexp": lambda: re.sub(r"(\w+)@(\w+)\.com", r"\2/\1", "".join(LOG)),
    "/diff": lambda: list(difflib.unified_diff(LOG, [line for line in LOG if "user1@" not in line])),
    "/toml": lambda: tomllib.loads(SETTINGS),
}


def one_round(work: Callable[[], object]) -> int:
    calls, began = 0, time.monotonic_ns()
    while time.monotonic_ns() - began < ROUND_NS:
        work()
        calls += 1
    return (time.monotonic_ns() - began) // calls


for path in sys.argv[1:]:
    print(f"{min(one_round(WORK[path]) for _ in range(ROUNDS))}ns")
