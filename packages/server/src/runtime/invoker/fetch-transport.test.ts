import assert from "node:assert/strict";
import { createServer, type ServerResponse } from "node:http";
import { test } from "node:test";

import { fetchHandler, service, TerminalError, toNodeHandler, type Servable } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { sessionContract } from "./session.contract.ts";
import {
  overRequests,
  quickRetries,
  SessionWorld,
  type HandlerConnection,
} from "./testing/session-harness.ts";

sessionContract("by requests over HTTP/1.1", overRequests("1.1"), { endsAtWaits: true });
sessionContract("by requests over HTTP/2", overRequests("2"), { endsAtWaits: true });

/** Starts an app behind an interceptor. `between` sees each attempt first and returns true if it has sent the response. */
async function behind(
  services: readonly Servable[],
  between: (response: ServerResponse, attempt: number) => boolean,
): Promise<HandlerConnection> {
  const handle = toNodeHandler(fetchHandler(services, { log: () => {} }));
  let attempts = 0;
  return listen(
    createServer((request, response) => {
      if (request.method === "POST" && between(response, ++attempts)) return;
      void handle(request, response);
    }),
  );
}

test("work that a handler completed before its response was cut off is not repeated", async () => {
  const ran: string[] = [];
  let cut = (): void => {};
  const flow = service("flow", {
    go: (ctx) => {
      const quick = ctx.run("quick", () => ran.push("quick"));
      const slow = ctx.run("slow", async ({ signal }) => {
        ran.push("slow");
        if (ran.length > 2) return "done";
        await new Promise((resolve) => signal.addEventListener("abort", resolve));
        throw signal.reason;
      });
      return Promise.all([quick, slow]);
    },
  });
  const reach = await behind([flow], (response, attempt) => {
    if (attempt === 1) cut = () => response.destroy();
    return false;
  });
  await using world = await SessionWorld.open(reach, { settings: quickRetries(3) });
  const handle = await world.client.send(flow.go);
  await until(() => world.row(handle.invocationId).journalLength === 4, "the first result");
  cut();
  assert.deepEqual(await handle.attach(), [1, "done"]);
  assert.deepEqual(ran, ["quick", "slow", "slow"]);
  const failures = world.row(handle.invocationId).events.filter(({ kind }) => kind === "attempt-failed");
  assert.match(failures[0]?.message ?? "", /^The response was interrupted/);
});

test("a cancel does not close the request of an undo", async () => {
  const gate = new Gate();
  const flow = service("flow", {
    go: async (ctx) => {
      await ctx.run("charge", () => 1, { undo: (_, { signal }) => gate.pass(signal) });
      throw new TerminalError("sold out");
    },
  });
  await using world = await SessionWorld.open(await overRequests("2")([flow]));
  const handle = await world.client.send(flow.go);
  await until(() => world.row(handle.invocationId).commandCount === 3, "the undo");
  await handle.cancel();
  gate.open();
  await assert.rejects(handle.attach(), { message: "sold out" });
  assert.equal(gate.arrivals, 1);
});

test("a journal that the endpoint rejects as too large pauses the invocation, and the reason names the setting", async () => {
  const flow = service("flow", { go: (ctx) => ctx.run("step", () => 1) });
  const reach = await behind([flow], (response, attempt) => {
    if (attempt === 2) response.writeHead(413).end();
    return attempt === 2;
  });
  await using world = await SessionWorld.open(reach);
  const { invocationId } = await world.client.send(flow.go);
  await until(() => world.status(invocationId) === "paused", "the pause");
  assert.match(
    world.reason(invocationId),
    /^endpoint-refused: The request.*too large.*\d+ bytes.*bodyBytesMax/,
  );
});

test("an attempt that the endpoint rejects as a duplicate is retried and does not count as a failure", async () => {
  const flow = service("flow", { go: (ctx) => ctx.run("step", () => 1) });
  const reach = await behind([flow], (response, attempt) => {
    if (attempt === 1) response.writeHead(409).end();
    return attempt === 1;
  });
  await using world = await SessionWorld.open(reach, { settings: quickRetries(1) });
  assert.equal(await world.client.call(flow.go), 1);
});

test("the deployment records its transport and the HTTP version that discovery detected", async () => {
  const flow = service("flow", { go: async () => 1 });
  for (const [http, found] of [
    ["1.1", undefined],
    ["2", "2"],
  ] as const) {
    await using world = await SessionWorld.open(await overRequests(http)([flow]));
    for (const [, row] of world.engine.tables.deployments.loaded())
      assert.deepEqual([row?.manifest.wires, row?.manifest.http], [["request-response"], found]);
  }
});
