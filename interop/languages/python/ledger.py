"""The directory passed to the program, and the ledger in it that records executed steps."""

import os
import sys
from pathlib import Path

FOLDER = Path(sys.argv[2])
LEDGER = FOLDER / "ledger"


def note(what):
    """Appends a line to the ledger with a single write."""
    ledger = os.open(LEDGER, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(ledger, f"{what}\n".encode())
    finally:
        os.close(ledger)


def tried(ctx, what):
    """Records an attempt in the ledger. Returns the total number of attempts, including those in
    earlier processes.
    """
    note(f"{ctx.request().id}:{what}")
    return times_tried(ctx, what)


def times_tried(ctx, what):
    return LEDGER.read_text().splitlines().count(f"{ctx.request().id}:{what}")
