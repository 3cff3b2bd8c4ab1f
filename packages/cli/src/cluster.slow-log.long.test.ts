/** Tests `log.slowAfter` by freezing the database of several engines that have different limits. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import {
  EngineProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { served } from "./testing/command-harness.ts";

const echo = service("echo", { back: async (_ctx, input: string) => input });

/** An engine on its own log. `whyNotReady` returns undefined while it accepts calls. */
type Installation = { whyNotReady(): Promise<string | undefined>; call(input: string): Promise<unknown> };
type Start = (
  opened: AsyncDisposableStack,
  data: string,
  log: string,
  slowAfter: string | undefined,
) => Promise<Installation>;

function serverWith(partitions: number): Start {
  return async (opened, data, log, slowAfter) => {
    const settings = {
      "log.url": log,
      "partitions.count": partitions,
      "cluster.takeOverAfter": "10m",
      ...(slowAfter && { "log.slowAfter": slowAfter }),
    };
    const handlers = opened.use(await served([echo]));
    const server = opened.use(await EngineProcess.start({ data, settings, detectsSlowLog: true }));
    // Only the engine with the raised limit receives calls. The others could reject the registration on a busy machine.
    if (slowAfter === "10m") await server.register(handlers.url);
    return {
      whyNotReady: async () => {
        const response = await fetch(`${server.adminUrl}/readyz`);
        const text = await response.text();
        return response.ok ? undefined : text;
      },
      call: async (input) => {
        const headers = { "content-type": "application/json" };
        const request = { method: "POST", headers, body: JSON.stringify(input) };
        return (await fetch(`${server.ingressUrl}/echo/back`, request)).json();
      },
    };
  };
}

const startReplica: Start = async (opened, dir, log, logSlowAfterMs) => {
  const cluster = { log, takeOverAfter: "10m", requestTimeout: "10m" };
  const options = { dir, services: [echo], cluster, limits: { logSlowAfterMs }, onWarning() {} };
  const engine = opened.use(await Holdfast.open(options));
  await engine.cluster.whenLeader();
  return {
    whyNotReady: async () => engine.cluster.notReadyReason,
    call: (input) => engine.call(echo.back, input),
  };
};

test(
  "a leader whose term has expired is not ready, regardless of log.slowAfter",
  { skip: postgresPrograms() === undefined && "needs PostgreSQL" },
  async () => {
    await using opened = new AsyncDisposableStack();
    const data = opened.use(new TemporaryDirectory()).path;
    const postgres = opened.adopt(await PostgresServer.start(), (server) => server.stop());
    const settings = { "log.url": postgres.url("log"), "log.slowAfter": "30d" };
    const server = opened.use(await EngineProcess.start({ data, settings }));
    const readiness = () => fetch(`${server.adminUrl}/readyz`);
    await until(async () => (await readiness()).ok);
    postgres.signal("SIGSTOP");
    opened.defer(() => postgres.signal("SIGCONT"));
    await until(async () => /pending for more than \d+s/.test(await (await readiness()).text()), undefined, {
      pauseMs: 200,
    });
  },
);

for (const [name, start] of Object.entries({
  "a server": serverWith(1),
  "a server with partitions": serverWith(2),
  "an embedded replica": startReplica,
}))
  test(
    `${name} accepts calls until a write has been pending for log.slowAfter`,
    { skip: postgresPrograms() === undefined && "needs PostgreSQL" },
    async () => {
      await using opened = new AsyncDisposableStack();
      const folder = opened.use(new TemporaryDirectory());
      const postgres = opened.adopt(await PostgresServer.start(), (server) => server.stop());
      const open = (schema: string, slowAfter?: string) =>
        start(opened, folder.file(schema), postgres.url(schema), slowAfter);
      const raised = await open("raised", "10m");
      const [standard, later] = [await open("standard"), await open("later", "4s")];
      const untilRejecting = (installation: Installation, limit: string) =>
        until(async () => (await installation.whyNotReady())?.includes(`more than ${limit} (log.slowAfter)`));
      assert.equal(await raised.call("before"), "before");

      postgres.signal("SIGSTOP");
      opened.defer(() => postgres.signal("SIGCONT"));
      const first = raised.call("first");
      await untilRejecting(standard, "2s");
      // By now, the write of the first call has exceeded the default limit too.
      await untilRejecting(later, "4s");
      const second = raised.call("second");
      assert.equal(await raised.whyNotReady(), undefined);

      postgres.signal("SIGCONT");
      assert.deepEqual(await Promise.all([first, second]), ["first", "second"]);
      await until(async () => (await standard.whyNotReady()) === undefined);
    },
  );
