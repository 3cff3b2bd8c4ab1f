/** The services in Restate's service contract that call other services. */
import * as restate from "@restatedev/restate-sdk";

import { AwakeableHolder, Counter } from "./objects.ts";

type ProxyRequest = {
  readonly serviceName: string;
  readonly virtualObjectKey?: string | null;
  readonly handlerName: string;
  readonly message: readonly number[];
  readonly delayMillis?: number | null;
  readonly idempotencyKey?: string | null;
  readonly scope?: string | null;
  readonly limitKey?: string | null;
};

type ManyCallRequest = {
  readonly proxyRequest: ProxyRequest;
  readonly oneWayCall: boolean;
  readonly awaitAtTheEnd: boolean;
};

function targetOf({ serviceName, virtualObjectKey, handlerName, message, ...options }: ProxyRequest) {
  const { idempotencyKey, scope, limitKey } = options;
  return {
    service: serviceName,
    method: handlerName,
    parameter: Uint8Array.from(message),
    inputSerde: restate.serde.binary,
    outputSerde: restate.serde.binary,
    ...(typeof virtualObjectKey !== "string" ? {} : { key: virtualObjectKey }),
    ...(typeof idempotencyKey !== "string" ? {} : { idempotencyKey }),
    ...(typeof scope !== "string" ? {} : { scope }),
    ...(typeof limitKey !== "string" ? {} : { limitKey }),
  };
}

function call(ctx: restate.Context, request: ProxyRequest): restate.InvocationPromise<Uint8Array> {
  return ctx.genericCall<Uint8Array, Uint8Array>(targetOf(request));
}

function send(ctx: restate.Context, request: ProxyRequest): restate.InvocationHandle {
  const { delayMillis } = request;
  return ctx.genericSend<Uint8Array>({
    ...targetOf(request),
    ...(typeof delayMillis !== "number" ? {} : { delay: delayMillis }),
  });
}

export const Proxy = restate.service({
  name: "Proxy",
  handlers: {
    call: async (ctx: restate.Context, request: ProxyRequest) => Array.from(await call(ctx, request)),
    oneWayCall: async (ctx: restate.Context, request: ProxyRequest) => send(ctx, request).invocationId,
    manyCalls: async (ctx: restate.Context, requests: readonly ManyCallRequest[]) => {
      const awaited: restate.InvocationPromise<Uint8Array>[] = [];
      for (const { proxyRequest, oneWayCall, awaitAtTheEnd } of requests) {
        if (oneWayCall) {
          send(ctx, proxyRequest);
          continue;
        }
        const called = call(ctx, proxyRequest);
        if (awaitAtTheEnd) awaited.push(called);
      }
      await restate.RestatePromise.all(awaited);
    },
  },
});

type Operation = "CALL" | "SLEEP" | "AWAKEABLE";

const CANCELED = "canceled";
const FOR_EVER = { days: 1_024 };

export const CancelTestRunner = restate.object({
  name: "CancelTestRunner",
  handlers: {
    startTest: async (ctx: restate.ObjectContext, operation: Operation) => {
      try {
        await ctx.objectClient(CancelTestBlockingService, ctx.key).block(operation);
      } catch (error) {
        if (!(error instanceof restate.TerminalError) || error.code !== 409) throw error;
        ctx.set(CANCELED, true);
      }
    },
    verifyTest: async (ctx: restate.ObjectContext) => (await ctx.get<boolean>(CANCELED)) ?? false,
  },
});

export const CancelTestBlockingService = restate.object({
  name: "CancelTestBlockingService",
  handlers: {
    /**
     * Publishes an awakeable to signal that the handler has started. Once the awakeable is resolved, blocks in the given
     * operation.
     */
    block: async (ctx: restate.ObjectContext, operation: Operation): Promise<void> => {
      const { id, promise } = ctx.awakeable();
      await ctx.objectClient(AwakeableHolder, ctx.key).hold(id);
      await promise;
      if (operation === "SLEEP") await ctx.sleep(FOR_EVER);
      else if (operation === "AWAKEABLE") await ctx.awakeable().promise;
      // Deadlocks on the lock that this invocation holds.
      else await ctx.objectClient(CancelTestBlockingService, ctx.key).block(operation);
    },
    isUnlocked: async (_ctx: restate.ObjectContext) => {},
  },
});

export const KillTestRunner = restate.object({
  name: "KillTestRunner",
  handlers: {
    startCallTree: async (ctx: restate.ObjectContext) => {
      await ctx.objectClient(KillTestSingleton, ctx.key).recursiveCall();
    },
  },
});

export const KillTestSingleton = restate.object({
  name: "KillTestSingleton",
  handlers: {
    recursiveCall: async (ctx: restate.ObjectContext): Promise<void> => {
      const { id, promise } = ctx.awakeable();
      ctx.objectSendClient(AwakeableHolder, ctx.key).hold(id);
      await promise;
      await ctx.objectClient(KillTestSingleton, ctx.key).recursiveCall();
    },
    isUnlocked: async (_ctx: restate.ObjectContext) => {},
  },
});

const begun = new Map<string, number>();

/** Returns true in every second attempt of the handler. */
function isOtherTime({ key }: restate.ObjectContext): boolean {
  const times = (begun.get(key) ?? 0) + 1;
  begun.set(key, times);
  return times % 2 === 0;
}

/**
 * Sleeps, which forces a replay in `SUSPENDED` mode, and then increments a counter. A diverged handler must never reach the
 * increment.
 */
async function finish(ctx: restate.ObjectContext): Promise<void> {
  await ctx.sleep(SHORT_MS);
  ctx.objectSendClient(Counter, ctx.key).add(1);
}

const SHORT_MS = 10;
/** The key of an object whose state no case reads. */
const OTHER = "abc";

export const NonDeterministic = restate.object({
  name: "NonDeterministic",
  options: { retryPolicy: { maxAttempts: 1, onMaxAttempts: "kill" } },
  handlers: {
    eitherSleepOrCall: async (ctx: restate.ObjectContext) => {
      if (isOtherTime(ctx)) await ctx.objectClient(Counter, OTHER).get();
      else await ctx.sleep(SHORT_MS);
      await finish(ctx);
    },
    callDifferentMethod: async (ctx: restate.ObjectContext) => {
      if (isOtherTime(ctx)) await ctx.objectClient(Counter, OTHER).reset();
      else await ctx.objectClient(Counter, OTHER).get();
      await finish(ctx);
    },
    backgroundInvokeWithDifferentTargets: async (ctx: restate.ObjectContext) => {
      if (isOtherTime(ctx)) ctx.objectSendClient(Counter, OTHER).reset();
      else ctx.objectSendClient(Counter, OTHER).get();
      await finish(ctx);
    },
    setDifferentKey: async (ctx: restate.ObjectContext) => {
      ctx.set(isOtherTime(ctx) ? "b" : "a", "my-state");
      await finish(ctx);
    },
  },
});
