"""An object that executes a list of commands."""

import os
from datetime import timedelta

import restate
from restate import ObjectContext, ObjectSharedContext, VirtualObject
from restate.exceptions import TerminalError

from .awaitables import (
    all_completed,
    all_succeeded,
    awakeable_state,
    create_awakeable,
    first_completed,
    first_succeeded,
)

interpreter = VirtualObject("VirtualObjectCommandInterpreter")


@interpreter.handler("interpretCommands")
async def interpret_commands(ctx: ObjectContext, request: dict) -> str:
    result = ""
    for command in request["commands"]:
        result = await execute(ctx, command)
        ctx.set("results", [*(await ctx.get("results") or []), result])
    return result


async def execute(ctx, command):
    match command["type"]:
        case "awaitOne":
            return await all_succeeded(ctx, [command["command"]])
        case "awaitAny" | "awaitFirstCompleted":
            return await first_completed(ctx, command["commands"])
        case "awaitAnySuccessful" | "awaitFirstSucceededOrAllFailed":
            return await first_succeeded(ctx, command["commands"])
        case "awaitAllSucceededOrFirstFailed":
            return await all_succeeded(ctx, command["commands"])
        case "awaitAllCompleted":
            return await all_completed(ctx, command["commands"])
        case "awaitAwakeableOrTimeout":
            return await await_awakeable(ctx, command)
        case "resolveAwakeable":
            await resolve_awakeable(ctx, command)
            return ""
        case "rejectAwakeable":
            await reject_awakeable(ctx, command)
            return ""
        case "getEnvVariable":
            return await ctx.run_typed("read", lambda: os.environ.get(command["envName"], ""))
        case unknown:
            raise TerminalError(f"unknown command {unknown}")


async def await_awakeable(ctx, command):
    awakeable = create_awakeable(ctx, command["awakeableKey"])
    timeout = ctx.sleep(timedelta(milliseconds=command["timeoutMillis"]))
    match await restate.select(value=awakeable, timeout=timeout):
        case ["value", value]:
            return value
    raise TerminalError("await-timeout")


@interpreter.handler("resolveAwakeable", kind="shared")
async def resolve_awakeable(ctx: ObjectSharedContext, request: dict) -> None:
    ctx.resolve_awakeable(await created_id(ctx, request["awakeableKey"]), request["value"])


@interpreter.handler("rejectAwakeable", kind="shared")
async def reject_awakeable(ctx: ObjectSharedContext, request: dict) -> None:
    ctx.reject_awakeable(await created_id(ctx, request["awakeableKey"]), request["reason"])


async def created_id(ctx, key):
    awakeable_id = await ctx.get(awakeable_state(key))
    if awakeable_id is None:
        raise TerminalError("awakeable is not registered yet")
    return awakeable_id


@interpreter.handler("hasAwakeable", kind="shared")
async def has_awakeable(ctx: ObjectSharedContext, key: str) -> bool:
    return await ctx.get(awakeable_state(key)) is not None


@interpreter.handler("getResults", kind="shared")
async def get_results(ctx: ObjectSharedContext) -> list:
    return await ctx.get("results") or []
