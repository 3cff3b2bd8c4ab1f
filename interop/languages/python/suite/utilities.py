"""Utility handlers for the suite."""

import asyncio

from restate import Context, Service
from restate.serde import BytesSerde

from ledger import FOLDER, note

BYTES = "application/octet-stream"

utilities = Service("TestUtilsService")


@utilities.handler()
async def echo(ctx: Context, value: str) -> str:
    return value


@utilities.handler("echoHeaders")
async def echo_headers(ctx: Context) -> dict:
    return dict(ctx.request().headers)


@utilities.handler(
    "rawEcho", accept=BYTES, content_type=BYTES, input_serde=BytesSerde(), output_serde=BytesSerde()
)
async def raw_echo(ctx: Context, value: bytes) -> bytes:
    return value


@utilities.handler("countExecutedSideEffects")
async def count_executed_side_effects(ctx: Context, steps: int) -> int:
    """Returns the number of steps that this attempt executed instead of replaying."""
    ran = 0

    def count() -> None:
        nonlocal ran
        ran += 1

    for _ in range(steps):
        await ctx.run_typed("count", count)
    return ran


@utilities.handler("gatedSteps")
async def gated_steps(ctx: Context, steps: list) -> None:
    """Each step records its name in the ledger and waits for the gate of that name."""

    async def gated(step: str) -> None:
        note(step)
        while not (FOLDER / step).exists():
            await asyncio.sleep(0.005)

    for step in steps:
        await ctx.run_typed("gated", gated, step=step)


@utilities.handler("cancelInvocation")
async def cancel_invocation(ctx: Context, invocation_id: str) -> None:
    ctx.cancel_invocation(invocation_id)


@utilities.handler("resolveSignal")
async def resolve_signal(ctx: Context, signal: dict) -> None:
    ctx.resolve_signal(signal["invocationId"], signal["signalName"], signal["value"])


@utilities.handler("rejectSignal")
async def reject_signal(ctx: Context, signal: dict) -> None:
    ctx.reject_signal(signal["invocationId"], signal["signalName"], signal["reason"])
