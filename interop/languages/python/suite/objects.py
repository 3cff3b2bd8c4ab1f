"""The stateful objects of the suite: a counter, a list and a map."""

from restate import ObjectContext, ObjectSharedContext, VirtualObject
from restate.exceptions import TerminalError

counter = VirtualObject("Counter")


@counter.handler()
async def add(ctx: ObjectContext, amount: int) -> dict:
    before = await ctx.get("counter") or 0
    ctx.set("counter", before + amount)
    return {"oldValue": before, "newValue": before + amount}


@counter.handler("addThenFail")
async def add_then_fail(ctx: ObjectContext, amount: int) -> None:
    await add(ctx, amount)
    raise TerminalError(ctx.key())


@counter.handler("get", kind="shared")
async def get_count(ctx: ObjectSharedContext) -> int:
    return await ctx.get("counter") or 0


@counter.handler()
async def reset(ctx: ObjectContext) -> None:
    ctx.clear("counter")


list_object = VirtualObject("ListObject")


@list_object.handler()
async def append(ctx: ObjectContext, value: str) -> None:
    ctx.set("list", [*(await ctx.get("list") or []), value])


@list_object.handler("get")
async def get_list(ctx: ObjectContext) -> list:
    return await ctx.get("list") or []


@list_object.handler("clear")
async def clear_list(ctx: ObjectContext) -> list:
    values = await ctx.get("list") or []
    ctx.clear("list")
    return values


map_object = VirtualObject("MapObject")


@map_object.handler("set")
async def set_entry(ctx: ObjectContext, entry: dict) -> None:
    ctx.set(entry["key"], entry["value"])


@map_object.handler("get")
async def get_entry(ctx: ObjectContext, key: str) -> str:
    return await ctx.get(key) or ""


@map_object.handler("clearAll")
async def clear_all(ctx: ObjectContext) -> list:
    entries = [{"key": key, "value": await ctx.get(key)} for key in await ctx.state_keys()]
    ctx.clear_all()
    return entries
