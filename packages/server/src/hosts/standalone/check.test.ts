/** Tests replay checks over each transport: the server asks new code whether in-flight invocations are compatible with it. */

import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { after, before, describe, it } from "node:test";

import {
  formatIncompatibleGroup,
  decodeMessage,
  encodeMessage,
  MANIFEST_MEDIA_TYPE,
  MessageType,
} from "@holdfast/protocol";
import { fetchHandler, serve, service, toNodeHandler, type Context } from "@holdfast/sdk";
import { TemporaryDirectory, until, type Json } from "@holdfast/testkit";

import { runCompatCheck } from "../../admin/operations/check/compatibility-check.ts";
import { LocalClient } from "../embedded/local-client.ts";
import { createTestEngine } from "../embedded/test-engine.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";

const quiet = { log: () => {} };
const ran: string[] = [];

/** The new version makes a backup for large apps. */
function version(hasBackup: boolean) {
  return service("apps", {
    deploy: async (ctx: Context, isLarge: boolean) => {
      if (hasBackup && isLarge) await ctx.run("backup", () => void ran.push("backup"));
      await ctx.run("migrate", () => void ran.push("migrate"));
      const rest = ctx.sleep("3d");
      if (hasBackup) await ctx.run("announce", () => void ran.push("announce"));
      await rest;
    },
  });
}

function assertReport(report) {
  assert.deepEqual([report.total, report.goOn, report.stop, report.cannotTell], [30, 20, 10, 0]);
  const [group] = report.groups;
  assert.match(
    formatIncompatibleGroup(group),
    /^10 incompatible at `migrate` \(check\.test\.ts:\d+\): the new code calls `backup` instead of `migrate`\.$/,
  );
  assert.equal(group.invocations.length, 10);
  assert.deepEqual(new Set(ran), new Set(["migrate"]));
}

describe("POST /check", () => {
  const opened = new AsyncDisposableStack();
  let server;
  const post = async (path: string, body: object) => {
    const headers = { "content-type": "application/json" };
    const response = await fetch(server.adminUrl + path, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    return (await response.json()) as Json;
  };
  const served = async (services, options = {}) => {
    const endpoint = await serve({ services, port: 0, ...quiet, ...options });
    opened.defer(() => endpoint.close());
    return endpoint.url;
  };
  const listening = async (listener) => {
    const app = createServer(listener);
    await new Promise<void>((resolve) => app.listen(0, "127.0.0.1", resolve));
    opened.defer(() => app.close().closeAllConnections());
    return `http://127.0.0.1:${(app.address() as AddressInfo).port}`;
  };
  let deployment: string;

  before(async () => {
    const { path: data } = opened.use(new TemporaryDirectory());
    const config = loadConfig({ arguments: { data, "ingress.port": 0, "admin.port": 0 } });
    server = await startServer({ config, onLog: () => {} });
    opened.defer(() => server.close());
    const old = version(false);
    deployment = (await post("/deployments", { url: await served([old]) })).deployment.id;
    const client = new LocalClient(server.engine);
    const sent = await Promise.all(
      Array.from({ length: 30 }, (_, n) => client.send(old.deploy, n % 3 === 0)),
    );
    await until(() =>
      sent.every(
        ({ invocationId }) => server.engine.tables.invocations.get(invocationId).status === "suspended",
      ),
    );
    await server.engine.checkpoint();
  });
  after(() => opened.disposeAsync());

  it("checks unregistered handlers over the native transport", async () => {
    const identityKeys = [server.engine.identityKey];
    assertReport(await post("/check", { url: await served([version(true)], { identityKeys }) }));
    const audit = async () =>
      ((await (await fetch(`${server.adminUrl}/audit`)).json()) as Json).items[0].action;
    await until(async () => (await audit()) === "check journals");
  });

  it("waits for handlers that accept only a few concurrent attempts", async () => {
    assertReport(await post("/check", { url: await served([version(true)], { sessionsMax: 8 }) }));
  });

  it("checks handlers that are mounted in an app", async () => {
    assertReport(
      await post("/check", { url: await listening(toNodeHandler(fetchHandler([version(true)], quiet))) }),
    );
  });

  it("checks a deployment against the invocations that match a filter", async () => {
    assert.equal((await post("/check", { deployment })).goOn, 30);
    assert.equal((await post("/check", { deployment, filter: { status: ["paused"] } })).total, 0);
    assert.equal((await post("/check", {})).error, "request-invalid");
  });

  it("reports a removed handler by name and counts other services separately", async () => {
    const renamed = await post("/check", { url: await served([service("apps", { ship: async () => {} })]) });
    assert.equal(
      formatIncompatibleGroup(renamed.groups[0]),
      "30 incompatible: the new code has no handler apps/deploy.",
    );
    const other = await post("/check", { url: await served([service("mail", { send: async () => {} })]) });
    assert.deepEqual([other.total, other.otherServices], [0, { apps: 30 }]);
  });

  it("sends no journal to an older SDK, and reports unknown for handlers that do not respond", async () => {
    const manifest = await (await fetchHandler([version(true)])(new Request("http://app/discover"))).json();
    for (const [judges, cause, isAsked] of [
      [undefined, "sdk", false],
      [true, "unreachable", true],
    ]) {
      let posts = 0;
      const url = await listening((req, res) => {
        posts += Number(req.method === "POST");
        if (req.method === "POST") res.writeHead(500).end();
        else
          res
            .setHeader("content-type", MANIFEST_MEDIA_TYPE)
            .end(JSON.stringify({ ...(manifest as object), judges }));
      });
      const { cannotTell, groups } = await post("/check", { url });
      assert.deepEqual([cannotTell, groups[0].cause, posts > 0], [30, cause, isAsked]);
    }
  });
});

it("in-process handlers run replay checks even while a test has stopped the clock", async () => {
  const old = version(false);
  await using first = await createTestEngine({ services: [old], ...quiet });
  for (let n = 0; n < 30; n++) await first.send(old.deploy, n % 3 === 0);
  await first.settle();
  await using second = await first.restart([version(true)]);
  const { tables } = second.engine;
  assertReport(
    await runCompatCheck(second.engine, tables.deployments.get(tables.service("apps").deployment)),
  );
});

it("an SDK without replay checks finds no entries in a check's Start message and rejects it", () => {
  const start = {
    type: MessageType.Start,
    invocationId: `inv_1${"0".repeat(33)}`,
    knownEntries: 7,
    state: [],
    partialState: true,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    service: "a",
    handler: "b",
    attempt: 1,
    stepFailures: [],
    recordedOn: "",
    deployment: "",
    isTrial: true,
    lookAhead: {
      now: 1_893_456_000_000,
      promises: [
        ["paid", { kind: "value", value: new Uint8Array([49]) }],
        ["packed", { kind: "failure", failure: { code: 500, message: "lost" } }],
      ],
    },
  } as const;
  const bytes = Buffer.from(encodeMessage(start));
  assert.deepEqual(decodeMessage(MessageType.Start, new Uint8Array(bytes)), start);
  // Change the field number to one that no SDK recognizes.
  bytes[bytes.indexOf(Buffer.from([0xe0, 0x08, 7])) + 1] = 0x7f;
  assert.throws(() => decodeMessage(MessageType.Start, bytes), /declares no journal entries/);
});
