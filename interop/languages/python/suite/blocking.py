"""Handlers that block until they are killed, cancelled or woken, and the object that holds their
awakeables.
"""

from datetime import timedelta

from restate import ObjectContext, VirtualObject
from restate.exceptions import TerminalError

CANCELLED_CODE = 409
# Longer than any test runs.
FAR_TOO_LONG = timedelta(days=1024)

awakeable_holder = VirtualObject("AwakeableHolder")


@awakeable_holder.handler()
async def hold(ctx: ObjectContext, awakeable_id: str) -> None:
    ctx.set("id", awakeable_id)


@awakeable_holder.handler("hasAwakeable")
async def has_awakeable(ctx: ObjectContext) -> bool:
    return await ctx.get("id") is not None


@awakeable_holder.handler()
async def unlock(ctx: ObjectContext, payload: str) -> None:
    awakeable_id = await ctx.get("id")
    if awakeable_id is None:
        raise TerminalError("no awakeable is held")
    ctx.resolve_awakeable(awakeable_id, payload)


singleton = VirtualObject("KillTestSingleton")


@singleton.handler("recursiveCall")
async def recursive_call(ctx: ObjectContext) -> None:
    awakeable_id, woken = ctx.awakeable()
    ctx.object_send(hold, key=ctx.key(), arg=awakeable_id)
    await woken
    await ctx.object_call(recursive_call, key=ctx.key(), arg=None)


@singleton.handler("isUnlocked")
async def is_singleton_unlocked(ctx: ObjectContext) -> None:
    """Does nothing, but returns only once the object's lock is free."""


kill_runner = VirtualObject("KillTestRunner")


@kill_runner.handler("startCallTree")
async def start_call_tree(ctx: ObjectContext) -> None:
    await ctx.object_call(recursive_call, key=ctx.key(), arg=None)


blocking_service = VirtualObject("CancelTestBlockingService")


@blocking_service.handler()
async def block(ctx: ObjectContext, operation: str) -> None:
    awakeable_id, woken = ctx.awakeable()
    await ctx.object_call(hold, key=ctx.key(), arg=awakeable_id)
    await woken
    match operation:
        case "CALL":
            await ctx.object_call(block, key=ctx.key(), arg=operation)
        case "SLEEP":
            await ctx.sleep(FAR_TOO_LONG)
        case "AWAKEABLE":
            _, never = ctx.awakeable()
            await never
        case _:
            raise TerminalError(f"unknown operation {operation}")


@blocking_service.handler("isUnlocked")
async def is_blocking_service_unlocked(ctx: ObjectContext) -> None:
    """Does nothing, but returns only once the object's lock is free."""


cancel_runner = VirtualObject("CancelTestRunner")


@cancel_runner.handler("startTest")
async def start_test(ctx: ObjectContext, operation: str) -> None:
    try:
        await ctx.object_call(block, key=ctx.key(), arg=operation)
    except TerminalError as failure:
        if failure.status_code != CANCELLED_CODE:
            raise
        ctx.set("canceled", True)


@cancel_runner.handler("verifyTest")
async def verify_test(ctx: ObjectContext) -> bool:
    return await ctx.get("canceled") or False
