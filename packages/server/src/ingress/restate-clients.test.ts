/** Tests Holdfast handlers on a real server, called with Restate's TypeScript client. */

import assert from "node:assert/strict";
import { after, describe, it } from "node:test";

import { object, service, shared, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as clients from "@restatedev/restate-sdk-clients";
import { z } from "zod";

import { QueryHarness } from "../sql/testing/query-harness.ts";
import { send as request } from "./testing/ingress-harness.ts";

type Order = { readonly item: string; readonly count: number };

/** The number of executions of the handlers that must run only once. */
let charged = 0;

const shop = service("Shop", {
  order: async (_ctx, order: Order) => ({ ...order, accepted: true }),
  nothing: async () => {},
  headers: async (ctx) => Object.fromEntries(ctx.headers),
  charge: async () => {
    charged += 1;
    return charged;
  },
  refuse: async (_ctx, status: number) => {
    charged += 1;
    throw new TerminalError("the card was declined", { status, code: "card-declined" });
  },
  approval: async (ctx) => {
    const awakeable = ctx.awakeable<{ readonly by: string }>();
    await ctx.send(board.pin, "approval", awakeable.id);
    return (await awakeable.promise).by;
  },
});

const counter = object("Counter", {
  add: async (ctx, by: number) => {
    const total = (((await ctx.state.get("total")) as number | undefined) ?? 0) + by;
    ctx.state.set("total", total);
    return total;
  },
  get: shared({}, async (ctx) => ctx.state.get("total")),
});

/** Stores values that handlers publish for the tests to read. */
const board = object("Board", {
  pin: async (ctx, id: string) => {
    ctx.state.set("id", id);
  },
  read: shared({}, async (ctx) => ctx.state.get("id")),
});

const release = workflow("Release", { promises: { approval: z.string() } }, async (ctx, version: string) => {
  ctx.state.set("version", version);
  return `${version} by ${await ctx.promise("approval")}`;
});

const [SHOP, COUNTER, BOARD, RELEASE] = ["Shop", "Counter", "Board", "Release"].map((name) => ({ name }));

const { server } = await QueryHarness.start({ after }, [shop, counter, board, release]);
const ingress = clients.connect({ url: server.ingressUrl });

async function failureOf(call: PromiseLike<unknown>): Promise<clients.HttpCallError> {
  try {
    await call;
  } catch (error) {
    assert.ok(error instanceof clients.HttpCallError, String(error));
    return error;
  }
  assert.fail("the call succeeded");
}

describe("a call", () => {
  it("to a service or an object returns the handler's result", async () => {
    const order = await ingress.serviceClient(SHOP).order({ item: "tea", count: 2 });
    assert.deepEqual(order, { item: "tea", count: 2, accepted: true });
    assert.equal(await ingress.serviceClient(SHOP).nothing(), undefined);
    assert.deepEqual(
      await ingress.scope("tenant").serviceClient(SHOP).order({ item: "tea", count: 2 }),
      order,
    );
    const key = "a key/with ünusual ?characters&";
    assert.equal(await ingress.objectClient(COUNTER, key).add(2), 2);
    assert.equal(await ingress.objectClient(COUNTER, key).add(3), 5);
    assert.equal(await ingress.objectClient(COUNTER, key).get(), 5);
  });

  it("by name alone also returns the result", async () => {
    const json = clients.serde.json as clients.Serde<unknown>;
    const opts = clients.Opts.from({ input: json, output: json });
    const parameter = { item: "tea", count: 1 };
    const response = await ingress.call({ service: "Shop", handler: "order", parameter, opts });
    assert.deepEqual(response, { item: "tea", count: 1, accepted: true });
  });

  it("succeeds when the client's base URL ends with a slash", async () => {
    const client = clients.connect({ url: `${server.ingressUrl}/` });
    assert.equal(await client.objectClient(COUNTER, "slash").add(2), 2);
    const workflow = client.workflowClient(RELEASE, "slash");
    await workflow.workflowSubmit("1.0");
    assert.equal((await workflow.workflowOutput()).ready, false);
  });

  it("passes the caller's headers on to the handler", async () => {
    const headers = { "x-my-custom-header": "mine" };
    const seen = await ingress.serviceClient(SHOP).headers(clients.rpc.opts({ headers }));
    assert.equal(seen["x-my-custom-header"], "mine");
  });

  it("with an idempotency key runs once, even if the response is lost and the client retries", async () => {
    charged = 0;
    let lost = 0;
    const lossy = clients.connect({
      url: server.ingressUrl,
      retry: { initialInterval: 1, maxAttempts: 3 },
      fetch: async (input, init) => {
        const response = await fetch(input, init);
        if (lost++ > 0) return response;
        await response.arrayBuffer();
        throw new TypeError("the connection broke");
      },
    });
    const opts = clients.rpc.opts({ idempotencyKey: "pay-1" });
    assert.equal(await lossy.serviceClient(SHOP).charge(opts as never), 1);
    assert.equal(await ingress.serviceClient(SHOP).charge(opts as never), 1);
    assert.deepEqual([lost, charged], [2, 1]);
  });
});

describe("a send", () => {
  it("is accepted, and its result can be retrieved by its idempotency key", async () => {
    const client = ingress.serviceSendClient(SHOP);
    const opts = clients.rpc.sendOpts<Order>({ idempotencyKey: "order-1" });
    const sent = await client.order({ item: "tea", count: 3 }, opts);
    assert.deepEqual([sent.status, sent.attachable], ["Accepted", true]);
    assert.match(sent.invocationId, /^inv_1/);
    assert.deepEqual(await ingress.result(sent), { item: "tea", count: 3, accepted: true });
    const again = await client.order({ item: "tea", count: 3 }, opts);
    assert.deepEqual([again.status, again.invocationId], ["PreviouslyAccepted", sent.invocationId]);
  });

  it("with a delay starts after the delay", async () => {
    const later = clients.rpc.sendOpts<number>({ delay: 3_600_000 });
    const scheduled = await ingress.objectSendClient(COUNTER, "delayed").add(1, later);
    const shown = await request(`${server.adminUrl}/invocations/${scheduled.invocationId}`, {
      method: "GET",
    });
    assert.equal(shown.json.status, "scheduled");
    const soon = clients.rpc.sendOpts<number>({ delay: { milliseconds: 20 }, idempotencyKey: "soon" });
    const sent = await ingress.objectSendClient(COUNTER, "soon").add(4, soon);
    assert.equal(await ingress.result(sent), 4);
  });
});

describe("a workflow", () => {
  it("is submitted once, is not ready until it completes, and can be attached to", async () => {
    const client = ingress.workflowClient(RELEASE, "v1");
    const first = await client.workflowSubmit("1.0");
    const second = await client.workflowSubmit("1.0");
    assert.deepEqual([first.status, second.status], ["Accepted", "PreviouslyAccepted"]);
    assert.equal(first.invocationId, second.invocationId);
    assert.equal((await client.workflowOutput()).ready, false);
    const attached = client.workflowAttach();
    const promise = `${server.ingressUrl}/restate/promises/Release/v1/approval/resolve`;
    assert.equal((await request(promise, { json: "kim" })).status, 200);
    assert.equal(await attached, "1.0 by kim");
    assert.deepEqual(await client.workflowOutput(), { ready: true, result: "1.0 by kim" });
    assert.equal(await ingress.result(first), "1.0 by kim");
  });

  it("that was never submitted is reported as not found, not as not ready", async () => {
    const client = ingress.workflowClient(RELEASE, "never");
    assert.equal((await failureOf(client.workflowOutput())).status, 404);
    assert.equal((await failureOf(client.workflowAttach())).status, 404);
  });
});

describe("an awakeable", () => {
  async function waiting(): Promise<{ readonly id: string; readonly answer: Promise<string> }> {
    const before = await ingress.objectClient(BOARD, "approval").read();
    const response = Promise.resolve(ingress.serviceClient(SHOP).approval());
    response.catch(() => {});
    const id = await until(async () => {
      const pinned = await ingress.objectClient(BOARD, "approval").read();
      return pinned !== null && pinned !== before && pinned;
    });
    return { id, answer: response };
  }

  it("is resolved with a value", async () => {
    const { id, answer } = await waiting();
    await ingress.resolveAwakeable(id, { by: "kim" });
    assert.equal(await answer, "kim");
    await ingress.resolveAwakeable(id, { by: "too late, and no error" });
  });

  it("is rejected with a reason", async () => {
    const { id, answer } = await waiting();
    await ingress.rejectAwakeable(id, "too risky");
    const failure = await failureOf(answer);
    assert.equal(failure.status, 500);
    assert.equal(JSON.parse(failure.responseText).message, "too risky");
  });
});

describe("a failure", () => {
  it("of a handler has its status, message and metadata, and is not retried", async () => {
    charged = 0;
    const stubborn = clients.connect({
      url: server.ingressUrl,
      retry: { initialInterval: 1, maxAttempts: 3 },
    });
    const opts = clients.rpc.opts<number, void>({ idempotencyKey: "refused" });
    const failure = await failureOf(stubborn.serviceClient(SHOP).refuse(503, opts));
    assert.deepEqual([failure.status, charged], [503, 1]);
    const { code, message, source } = JSON.parse(failure.responseText);
    assert.deepEqual([code, message, source], [503, "the card was declined", "invocation"]);
  });

  it("of the request itself explains what is wrong", async () => {
    const failure = await failureOf(ingress.serviceClient({ name: "Nobody" }).nothing());
    assert.equal(failure.status, 404);
    assert.equal(JSON.parse(failure.responseText).source, "ingress");
    const scoped = await failureOf(ingress.scope("a tenant").serviceClient(SHOP).nothing());
    assert.equal(scoped.status, 400);
    assert.match(scoped.responseText, /[Ss]cope/);
    const opts = clients.Opts.from<string, Uint8Array>({
      input: clients.serde.json as clients.Serde<string>,
      idempotencyKey: "k",
    });
    const run = { service: "Release", key: "k", handler: "run", parameter: "1", opts };
    assert.equal((await failureOf(ingress.call(run))).status, 400);
  });
});
