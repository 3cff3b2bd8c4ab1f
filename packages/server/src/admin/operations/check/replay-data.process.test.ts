/** A look-ahead receives retained events and lists. */

import assert from "node:assert/strict";
import { after, before, it } from "node:test";

import { event, object, serve, TerminalError } from "@holdfast/sdk";
import { TemporaryDirectory, until, type Json } from "@holdfast/testkit";
import { z } from "zod";

import { LocalClient } from "../../../hosts/embedded/local-client.ts";
import { loadConfig } from "../../../hosts/standalone/config.ts";
import { startServer } from "../../../hosts/standalone/server.ts";

type Body = (ctx: Json, isNew: boolean) => unknown;

const schema = (isStrict: boolean) => z.object({ by: z.string(), ...(isStrict && { role: z.string() }) });
const approved = (isStrict: boolean) => event("approved", { schema: schema(isStrict) });
const emit =
  (count: number, payload: object = { by: "ada" }): Body =>
  (ctx) => {
    for (let n = 0; n < count; n++) ctx.emit(event("approved"), { ...payload, n }, { key: ctx.key });
  };
const append =
  (count: number, text = ""): Body =>
  (ctx) =>
    ctx.state.list("log").append(...Array.from({ length: count }, () => ({ text })));
const failIf = (condition: boolean): void => {
  if (condition) throw new TerminalError("unexpected data");
};

/** Each handler runs `setup`, sleeps, and then runs `body`. The last element is the verdict for the new version. */
const CASES: Record<string, readonly [setup: Body, body: Body, expected: string]> = {
  "a stricter event schema": [
    emit(1),
    (ctx, isNew) => ctx.waitFor(approved(isNew), ctx.key),
    "incompatible schema",
  ],
  "a stricter event schema, with a timeout": [
    emit(1),
    (ctx, isNew) => ctx.waitFor(approved(isNew), ctx.key, { timeout: "1d" }),
    "incompatible schema",
  ],
  "a stricter schema that the event matches": [
    emit(1, { by: "ada", role: "admin" }),
    (ctx, isNew) => ctx.waitFor(approved(isNew), ctx.key),
    "compatible",
  ],
  "a stricter schema, and no event": [
    emit(0),
    (ctx, isNew) => ctx.waitFor(approved(isNew), ctx.key),
    "compatible",
  ],
  "an event that both versions reject": [
    emit(1),
    (ctx) => ctx.waitFor(approved(true), ctx.key, { timeout: "1d" }),
    "compatible",
  ],
  "an error at the last of many events": [
    emit(150),
    async (ctx, isNew) => {
      for (;;) failIf((await ctx.waitFor(event("approved"), ctx.key)).n === 149 && isNew);
    },
    "incompatible throws",
  ],
  "more events than a check receives": [
    emit(2, { text: "x".repeat(600_000) }),
    async (ctx) => {
      for (;;) await ctx.waitFor(event("approved"), ctx.key);
    },
    "unknown stored-data",
  ],
  "a stricter signal schema, with a timeout": [
    (ctx) => ctx.sendSignal(ctx.invocationId, "approved", { by: "ada" }),
    (ctx, isNew) => ctx.signal("approved", { schema: schema(isNew), timeout: "1d" }),
    "incompatible schema",
  ],
  "a field that list items lack": [
    append(2),
    async (ctx, isNew) => (await ctx.state.list("log").read()).map((item) => isNew && item.author.name),
    "incompatible throws",
  ],
  "appends and clears before a read": [
    append(2),
    async (ctx, isNew) => {
      const log = ctx.state.list("log");
      log.append("last");
      failIf(isNew && JSON.stringify(await log.read({ last: 2 })) !== '[{"text":""},"last"]');
      log.clear();
      failIf(isNew && (await log.length()) !== 0);
    },
    "compatible",
  ],
  "the end of a large list": [
    append(300, "x".repeat(5_000)),
    async (ctx, isNew) => failIf((await ctx.state.list("log").read({ last: 3 })).length === 3 && isNew),
    "incompatible throws",
  ],
  "all of a large list": [
    append(300, "x".repeat(5_000)),
    (ctx) => ctx.state.list("log").read(),
    "unknown stored-data",
  ],
};

const entries = Object.entries(CASES);
const version = (isNew: boolean): Json =>
  object(
    "cases",
    { inactivityTimeout: 0 },
    Object.fromEntries(
      entries.map(([, [setup, body]], n) => [
        `case${n}`,
        async (ctx) => {
          setup(ctx, isNew);
          await ctx.sleep("3d");
          await body(ctx, isNew);
        },
      ]),
    ),
  );

const opened = new AsyncDisposableStack();
let report: Json;

before(async () => {
  const { path: data } = opened.use(new TemporaryDirectory());
  const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
  const server = await startServer({ config, onLog: () => {} });
  opened.defer(() => server.close());
  const post = async (path: string, services: Json): Promise<unknown> => {
    const endpoint = await serve({ services: [services], port: 0, log() {} });
    opened.defer(() => endpoint.close());
    const body = JSON.stringify({ url: endpoint.url });
    const headers = { "content-type": "application/json" };
    return (await fetch(server.adminUrl + path, { method: "POST", headers, body })).json();
  };
  const old = version(false);
  await post("/deployments", old);
  const client: Json = new LocalClient(server.engine);
  for (const n of entries.keys()) {
    const { invocationId } = await client.send(old[`case${n}`], `key${n}`, null);
    await until(() => server.engine.tables.invocations.get(invocationId)?.status === "suspended");
  }
  report = await post("/check", version(true));
});
after(() => opened.disposeAsync());

for (const [n, [name, [, , expected]]] of entries.entries())
  it(`${name}: ${expected}`, () => {
    const group = report.groups.find(({ handler }) => handler === `case${n}`);
    assert.equal(report.total, entries.length);
    assert.equal(group === undefined ? "compatible" : `${group.verdict} ${group.cause}`, expected);
  });
