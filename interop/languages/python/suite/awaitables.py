"""The awaitables of the interpreter's commands, and their combinators."""

from datetime import timedelta

import restate
from restate.exceptions import TerminalError


def awakeable_state(key):
    return f"awk-{key}"


def create_awakeable(ctx, key):
    """Creates an awakeable and stores its id under the given key."""
    awakeable_id, awakeable = ctx.awakeable()
    ctx.set(awakeable_state(key), awakeable_id)
    return awakeable


def start(ctx, command):
    match command["type"]:
        case "createAwakeable":
            return create_awakeable(ctx, command["awakeableKey"])
        case "createSignal":
            return ctx.signal(command["signalName"])
        case "sleep":
            return ctx.sleep(timedelta(milliseconds=command["timeoutMillis"]))
        case "runReturns":
            return ctx.run_typed("returns", lambda: command["value"])
        case "runThrowTerminalException":
            return ctx.run_typed("throws", fail, restate.RunOptions(), command["reason"])
        case unknown:
            raise TerminalError(f"unknown awaitable type {unknown}")


def fail(reason) -> str:
    raise TerminalError(reason)


def start_all(ctx, commands):
    return [start(ctx, command) for command in commands]


async def value_of(future):
    """Awaits a future and returns its value, or "sleep" for a sleep, which has no value."""
    value = await future
    return "sleep" if value is None else value


async def first_completed(ctx, commands):
    async for future in restate.as_completed(*start_all(ctx, commands)):
        return await value_of(future)
    raise TerminalError("there is nothing to wait for")


async def first_succeeded(ctx, commands):
    async for future in restate.as_completed(*start_all(ctx, commands)):
        try:
            return await value_of(future)
        except TerminalError:
            continue
    raise TerminalError("all failed")


async def all_succeeded(ctx, commands):
    futures = start_all(ctx, commands)
    async for future in restate.as_completed(*futures):
        await future
    return "|".join([await value_of(future) for future in futures])


async def all_completed(ctx, commands):
    futures = await restate.gather(*start_all(ctx, commands))
    return "|".join([await outcome_of(future) for future in futures])


async def outcome_of(future):
    try:
        return f"ok:{await value_of(future)}"
    except TerminalError as failure:
        return f"err:{failure.message}"
