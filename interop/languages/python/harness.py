"""Tests a service with the test harness of Restate's SDK and prints the results as JSON.

The argument is the name of the server image.
"""

import asyncio
import json
import sys
from contextlib import redirect_stdout
from datetime import timedelta

import httpx2
import restate

steps = restate.Service("steps")
attempts: dict[str, int] = {}
attempts_of_broken = 0


@steps.handler()
async def two(ctx: restate.Context) -> int:
    """Returns the number of the attempt in which the last step ran."""
    id = ctx.request().id
    attempts[id] = attempts.get(id, 0) + 1
    await ctx.run_typed("first", lambda: 1)
    await ctx.sleep(timedelta(milliseconds=1))
    return await ctx.run_typed("last", lambda: attempts[id])


@steps.handler()
async def broken(ctx: restate.Context) -> None:
    global attempts_of_broken
    attempts_of_broken += 1
    raise ValueError("out of order")


async def attempt(**options) -> int:
    async with restate.create_test_harness(restate.app([steps]), restate_image=sys.argv[1], **options) as harness:
        return await harness.client.service_call(two, None)


async def without_retries():
    async with restate.create_test_harness(
        restate.app([steps]), restate_image=sys.argv[1], disable_retries=True
    ) as harness:
        async with httpx2.AsyncClient() as client:
            answer = await client.post(f"{harness.ingress_url}/steps/broken")
        return {"status": answer.status_code, "attempts": attempts_of_broken}


async def main():
    return {
        "attempt": await attempt(),
        "attemptOfReplays": await attempt(always_replay=True),
        "withoutRetries": await without_retries(),
    }


# The harness logs to stdout, which is reserved for the results.
with redirect_stdout(sys.stderr):
    results = asyncio.run(main())
print(json.dumps(results))
