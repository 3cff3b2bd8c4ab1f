"""Handlers that behave differently from one attempt to the next, which any engine must reject."""

from datetime import timedelta

from restate import InvocationRetryPolicy, ObjectContext, VirtualObject

from ledger import tried

from .objects import add, get_count, reset

# The first failed attempt kills the invocation.
ONCE = InvocationRetryPolicy(max_attempts=1, on_max_attempts="kill")
A_WHILE = timedelta(milliseconds=100)

non_deterministic = VirtualObject("NonDeterministic", invocation_retry_policy=ONCE)


def is_odd(ctx):
    return tried(ctx, "call") % 2 == 1


async def go_on(ctx):
    """Sleeps and then increments a counter, which shows whether the mismatch was detected."""
    await ctx.sleep(A_WHILE)
    ctx.object_send(add, key=ctx.key(), arg=1)


@non_deterministic.handler("eitherSleepOrCall")
async def either_sleep_or_call(ctx: ObjectContext) -> None:
    if is_odd(ctx):
        await ctx.sleep(A_WHILE)
    else:
        await ctx.object_call(get_count, key="abc", arg=None)
    await go_on(ctx)


@non_deterministic.handler("callDifferentMethod")
async def call_different_method(ctx: ObjectContext) -> None:
    await ctx.object_call(get_count if is_odd(ctx) else reset, key="abc", arg=None)
    await go_on(ctx)


@non_deterministic.handler("backgroundInvokeWithDifferentTargets")
async def background_invoke_with_different_targets(ctx: ObjectContext) -> None:
    ctx.object_send(get_count if is_odd(ctx) else reset, key="abc", arg=None)
    await go_on(ctx)


@non_deterministic.handler("setDifferentKey")
async def set_different_key(ctx: ObjectContext) -> None:
    ctx.set("a" if is_odd(ctx) else "b", "my-state")
    await go_on(ctx)
