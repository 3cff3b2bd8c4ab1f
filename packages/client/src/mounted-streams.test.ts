/** Tests streams, lists and events in handlers that use the request-response transport and an encrypting codec. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";

import {
  aesGcmCodec,
  event,
  fetchHandler,
  handler,
  object,
  service,
  toNodeHandler,
  type Context,
} from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { Gate, TemporaryDirectory, until } from "@holdfast/testkit";

import { listen } from "../../server/src/base/http/testing/loopback.ts";
import { connect, type Client } from "./index.ts";

const quiet = () => {};
const tick = event<number>("tick");
const batches: number[][] = [];
/** The client cannot decrypt a handler's result, so the handlers report their results here. */
let reported: unknown;
const report = (ctx: Context, value: unknown) => ctx.run("report", () => void (reported = value));

const flow = service("flow", {
  collect: async (ctx) => {
    const missed = await ctx.waitFor(tick, "k", { timeout: "1ms" });
    for (const count of [1, 2, 3]) ctx.emit(tick, count, { key: "k" });
    const first = await ctx.waitFor(tick, "k", { timeout: "1h" });
    const rest = await Promise.all([ctx.waitFor(tick, "k"), ctx.waitFor(tick, "k")]);
    await report(ctx, [missed, first, ...rest]);
  },
  book: handler({ on: tick, batch: { size: 3, within: "1h" } }, (ctx: Context, counts) =>
    ctx.run("book", () => void batches.push(counts)),
  ),
  answer: (ctx) =>
    ctx.run("answer", (step) => {
      step.stream("answer").write("partial");
      return new Gate().pass(step.signal);
    }),
});

const chat = object("chat", {
  post: async (ctx, message: string) => {
    const messages = ctx.state.list<string>("messages");
    const earlier = await messages.read();
    messages.append(message);
    await report(ctx, [earlier, await messages.read({ last: 2 })]);
  },
});

describe("handlers behind fetchHandler", () => {
  const opened = new AsyncDisposableStack();
  const codec = aesGcmCodec({ keys: { k: randomBytes(32) }, current: "k", acceptPlain: ["input"] });
  let client: Client;

  before(async () => {
    const { path: data } = opened.use(new TemporaryDirectory());
    const mounted = toNodeHandler(fetchHandler([flow, chat], { codec, log: quiet }));
    const { url } = opened.use(await listen(createServer((req, res) => void mounted(req, res))));
    const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
    const server = opened.adopt(await startServer({ config, onLog: quiet }), (each) => each.close());
    client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    await client.admin.deployments.register({ uri: url });
  });
  after(() => opened.disposeAsync());

  it("send, wait for and batch events", async () => {
    await client.call(flow.collect);
    assert.deepEqual(reported, [{ ok: false, reason: "timeout" }, { ok: true, value: 1 }, 2, 3]);
    await until(() => batches.length > 0);
    assert.deepEqual(batches, [[1, 2, 3]]);
  });

  it("read and append to lists", async () => {
    for (const message of ["a", "b", "c"]) await client.call(chat.post, "k", message);
    assert.deepEqual(reported, [
      ["a", "b"],
      ["b", "c"],
    ]);
  });

  it("keep the output of a step that a cancellation interrupts", async () => {
    const handle = await client.send(flow.answer);
    const seen = [];
    for await (const each of client.stream("answer", { invocationId: handle.invocationId, codec })) {
      seen.push(each.type === "item" ? each.value : each.type);
      if (each.type === "item") await handle.cancel();
    }
    assert.deepEqual(seen, ["partial", "stopped", "end"]);
  });
});
