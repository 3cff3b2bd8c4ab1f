/** Tests what the server log reports about handlers and operators. */

import assert from "node:assert/strict";
import { after, before, it } from "node:test";

import { object } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import type { LogLine } from "../../base/logging/log-line.ts";
import { loadConfig } from "./config.ts";
import type { RunningServer } from "./running-server.ts";
import { startServer } from "./server.ts";

const SECRET = "4111-1111";

let declining = true;

const shop = object("shop", {
  pay: async (ctx, _card: string) => {
    await ctx.run("charge", async () => {
      if (declining) throw new Error("card declined\nsecond line");
    });
  },
  mail: async (ctx) => {
    const retry = { initial: "30s", attempts: 3 } as const;
    await ctx.run("send", () => Promise.reject(new Error("no answer")), { retry });
  },
  sleep: async (ctx) => ctx.sleep("1h"),
});

const directory = new TemporaryDirectory();
const lines: LogLine[] = [];
let server: RunningServer;

before(async () => {
  server = await startServer({
    config: loadConfig({ arguments: { data: directory.path, "ingress.port": 0, "admin.port": 0 } }),
    services: [shop],
    onLog: (line) => lines.push(line),
  });
});
after(async () => {
  await server.close();
  assert.deepEqual(
    lines.slice(-2).map(({ kind }) => kind),
    ["stopping", "stopped"],
  );
  directory[Symbol.dispose]();
});

function post(url: string, body: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
}

async function logged(kind: string, action = ""): Promise<LogLine> {
  const find = () => lines.find((line) => line.kind === kind && (line.fields["action"] ?? "") === action);
  await until(() => find() !== undefined);
  return find() as LogLine;
}

it("logs a failed attempt with everything needed to find it, but without its input", async () => {
  const sent = await post(`${server.ingressUrl}/shop/ada/pay/send`, SECRET);
  const { invocationId } = (await sent.json()) as { invocationId: string };
  const { level, message, fields } = await logged("attempt-failed");
  // A call that kept failing would add lines to the log while the server stops.
  declining = false;
  assert.equal((await fetch(`${server.ingressUrl}/restate/attach/${invocationId}`)).status, 200);
  const { reason, nextTryMs, ...rest } = fields;
  assert.deepEqual(rest, {
    invocation: invocationId,
    service: "shop",
    handler: "pay",
    key: "ada",
    attempt: 1,
    step: "charge",
    error: "handler-error",
    by: "handler",
    status: "backing-off",
  });
  assert.equal(level, "warn");
  assert.match(String(reason), /card declined/);
  assert.ok(Number(nextTryMs) > 0);
  assert.match(message, /^\[shop\/ada\/pay inv_\w+\] attempt 1 failed: .*"charge".*card declined/);
  assert.ok(!JSON.stringify(lines).includes(SECRET));
});

it("logs a failed step that its handler retries", async () => {
  await post(`${server.ingressUrl}/shop/ben/mail/send`, {});
  const { message, fields } = await logged("step-failed");
  assert.deepEqual([fields["step"], fields["executions"], fields["nextTryMs"]], ["send", 1, 30_000]);
  assert.match(message, /step "send" failed on execution 1: no answer; retrying in 30s$/);
});

it("logs an operator's action, how many invocations it affected, and the client address", async () => {
  for (const key of ["a", "b", "c"]) await post(`${server.ingressUrl}/shop/${key}/sleep/send`, {});
  const filter = { service: "shop", handler: "sleep" };
  await post(`${server.adminUrl}/invocations/bulk`, { action: "cancel", filter, dryRun: true });
  await post(`${server.adminUrl}/invocations/bulk`, { action: "cancel", filter });
  const { fields, message } = await logged("operator", "cancel");
  assert.deepEqual([fields["done"], fields["refused"], fields["from"]], [3, 0, "127.0.0.1"]);
  assert.match(
    message,
    /^An operator at 127\.0\.0\.1 ran a bulk cancel on invocations matching .*: 3 changed/,
  );
  await post(`${server.adminUrl}/query`, { query: "SELECT 1" });
  await post(`${server.adminUrl}/invocations/inv_1nothing/cancel`, {});
  const rejected = await logged("operator", "POST /invocations/inv_1nothing/cancel");
  assert.match(String(rejected.fields["outcome"]), /invocation-(not-found|id-invalid)|request-invalid/);
  assert.match(
    rejected.message,
    /^The admin API rejected the request POST \S+ from 127\.0\.0\.1 \([a-z-]+\)$/,
  );
  assert.equal(lines.filter(({ kind }) => kind === "operator").length, 2);
  await (await fetch(`${server.adminUrl}/backup`)).arrayBuffer();
  const backup = await logged("operator", "make backup");
  assert.equal(backup.message, "An operator at 127.0.0.1 created a backup of all data");
});
