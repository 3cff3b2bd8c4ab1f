"""Handlers that fail permanently or temporarily."""

from datetime import timedelta

from restate import ObjectContext, RunOptions, VirtualObject
from restate.exceptions import TerminalError

from ledger import times_tried, tried

failing = VirtualObject("Failing")

# The attempt in which a temporarily failing handler succeeds.
SUCCESSFUL_ATTEMPT = 4


def terminal(failure):
    return TerminalError(failure["errorMessage"], metadata=failure.get("metadata"))


def soon(max_attempts=None):
    """Returns the retry policy for steps."""
    interval = timedelta(milliseconds=5)
    return RunOptions(max_attempts=max_attempts, initial_retry_interval=interval, retry_interval_factor=1.0)


@failing.handler("terminallyFailingCall")
async def terminally_failing_call(ctx: ObjectContext, failure: dict) -> None:
    raise terminal(failure)


@failing.handler("callTerminallyFailingCall")
async def call_terminally_failing_call(ctx: ObjectContext, failure: dict) -> str:
    await ctx.object_call(terminally_failing_call, key=str(ctx.uuid()), arg=failure)
    return "no failure"


@failing.handler("terminallyFailingSideEffect")
async def terminally_failing_side_effect(ctx: ObjectContext, failure: dict) -> None:
    def fail() -> None:
        raise terminal(failure)

    await ctx.run_typed("fails", fail)


@failing.handler("failingCallWithEventualSuccess")
async def failing_call_with_eventual_success(ctx: ObjectContext) -> int:
    attempt = tried(ctx, "call")
    if attempt < SUCCESSFUL_ATTEMPT:
        raise RuntimeError(f"attempt {attempt}")
    return SUCCESSFUL_ATTEMPT


@failing.handler("sideEffectSucceedsAfterGivenAttempts")
async def side_effect_succeeds_after_given_attempts(ctx: ObjectContext, attempts: int) -> int:
    def succeed_at_last() -> int:
        attempt = tried(ctx, "step")
        if attempt < attempts:
            raise RuntimeError(f"attempt {attempt}")
        return attempt

    return await ctx.run_typed("succeeds", succeed_at_last, soon())


@failing.handler("sideEffectFailsAfterGivenAttempts")
async def side_effect_fails_after_given_attempts(ctx: ObjectContext, attempts: int) -> int:
    def fail() -> None:
        raise RuntimeError(f"attempt {tried(ctx, 'step')}")

    try:
        await ctx.run_typed("fails", fail, soon(attempts))
    except TerminalError:
        return await ctx.run_typed("count", lambda: times_tried(ctx, "step"))
    raise TerminalError("the step did not fail")
