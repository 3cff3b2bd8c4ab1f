"""The test program described in ../README.md, written with Restate's Python SDK."""

import asyncio
import os
import sys

import restate
from hypercorn.asyncio import serve
from hypercorn.config import Config

import suite

config = Config()
config.bind = [f"127.0.0.1:{sys.argv[1]}"]
config.loglevel = "ERROR"
asyncio.run(serve(restate.app(suite.SERVICES, identity_keys=[os.environ["E2E_REQUEST_SIGNING"]]), config))
