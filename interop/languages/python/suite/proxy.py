"""A service that makes calls on behalf of its caller."""

from datetime import timedelta

from restate import Context, Service

proxy = Service("Proxy")


def target(request):
    """Returns the arguments that calls and sends have in common."""
    return {
        "service": request["serviceName"],
        "key": request.get("virtualObjectKey"),
        "handler": request["handlerName"],
        # The bytes may be signed, because Kotlin code writes them that way.
        "arg": bytes(number % 256 for number in request["message"]),
        "idempotency_key": request.get("idempotencyKey"),
        "scope": request.get("scope"),
        "limit_key": request.get("limitKey"),
    }


def begin_send(ctx, request):
    delay = request.get("delayMillis")
    send_delay = None if delay is None else timedelta(milliseconds=delay)
    return ctx.generic_send(**target(request), send_delay=send_delay)


@proxy.handler()
async def call(ctx: Context, request: dict) -> list:
    return list(await ctx.generic_call(**target(request)))


@proxy.handler("oneWayCall")
async def one_way_call(ctx: Context, request: dict) -> str:
    return await begin_send(ctx, request).invocation_id()


@proxy.handler("manyCalls")
async def many_calls(ctx: Context, requests: list) -> None:
    """Starts all calls before it waits for any of them."""
    awaited = []
    for request in requests:
        if request["oneWayCall"]:
            begin_send(ctx, request["proxyRequest"])
            continue
        response = ctx.generic_call(**target(request["proxyRequest"]))
        if request["awaitAtTheEnd"]:
            awaited.append(response)
    for response in awaited:
        await response
