import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { verifyTables, defaultApplySettings, deploymentThrottle } from "@holdfast/engine";
import { serve, service } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { waitReason } from "../engine/wait-reasons.ts";
import { inProcess, overRequests, overSocket, SessionWorld } from "./testing/session-harness.ts";

/** Returns a service whose calls complete after `release`. */
function mailer() {
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const mail = service("mail", {
    send: async (ctx, n: number) => ctx.run("send", () => promise.then(() => n)),
  });
  const send = (world: SessionWorld, count: number): Promise<string[]> =>
    Promise.all(
      Array.from({ length: count }, async (_, n) => (await world.client.send(mail.send, n)).invocationId),
    );
  return { services: [mail], send, release };
}

function reason(world: SessionWorld, id = ""): string {
  const { engine } = world;
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  const found = waitReason(
    { tables: engine.tables, now: engine.now(), unreachable, awaited: new Map() },
    world.row(id),
  );
  return `${found?.kind}: ${found?.text}`;
}

function isDown({ engine: { tables } }: SessionWorld): boolean | undefined {
  return deploymentThrottle(tables, tables.service("mail")?.deployment ?? "")?.isDown;
}

async function completion(world: SessionWorld, ids: readonly string[]): Promise<void> {
  await until(() => ids.every((id) => world.status(id) === "completed"));
  assert.deepEqual([verifyTables(world.engine.tables).problems, world.failures], [[], []]);
}

it("calls beyond attemptsMax are reported as waiting, and complete after a crash", async () => {
  const { services, send, release } = mailer();
  await using world = await SessionWorld.open(await inProcess(services), {
    limits: { attemptsMax: 2 },
    settings: { sliceSize: 3 },
  });
  const ids = await send(world, 20);
  assert.equal(world.engine.health().waitingAttempts, 18);
  const waiting = (await world.engine.measure()).filter(
    ({ name }) => name === "holdfast_waiting_invocations",
  );
  assert.equal(
    waiting.reduce((sum, { value }) => sum + value, 0),
    18,
  );
  assert.match(reason(world, ids.at(-1)), /^limit: .*session\.attemptsMax is 2/);
  await world.crash();
  release();
  await completion(world, ids);
});

it("an upgrade counts the attempts that an earlier edition started", async () => {
  const { services, send, release } = mailer();
  const settings = { edition: 6, sliceSize: 3 };
  await using world = await SessionWorld.open(await inProcess(services), {
    limits: { attemptsMax: 2 },
    settings,
  });
  const ids = await send(world, 20);
  const counts = (): number[] => [
    ids.filter((id) => world.status(id) === "running").length,
    world.engine.tables.backlog.running,
  ];
  assert.deepEqual(counts(), [20, 0]);
  settings.edition = 7;
  await world.crash();
  await until(() => world.engine.health().waitingAttempts === 18);
  assert.deepEqual(counts(), [5, 5]);
  release();
  await completion(world, ids);
});

it("more attempts than fit in one tick resume after a crash", async () => {
  const { services, send, release } = mailer();
  await using world = await SessionWorld.open(await overSocket(services));
  const ids = await send(world, 1_200);
  await world.crash();
  release();
  await completion(world, ids);
});

it("more attempts than fit in one tick resume after their process stops", async () => {
  const { services, send, release } = mailer();
  const options = { services, port: await freePort(), drainTimeout: "1ms" } as const;
  let served = await serve(options);
  await using world = await SessionWorld.open({ url: served.url, close: () => served.close() });
  await served.close();
  const ids = await send(world, 350);
  await until(() => world.engine.health().runningAttempts === 0);
  release();
  served = await serve(options);
  await completion(world, ids);
});

it("a lost connection does not count against a handler whose wait ends before the loss is recorded", async () => {
  const mail = service("mail", { send: async () => {} });
  const shop = service("shop", { buy: async (ctx) => ctx.call(mail.send) });
  const served = await serve({ services: [mail, shop], port: 0, drainTimeout: "1ms" });
  const sockets: Socket[] = [];
  await using proxy = createServer((near) => {
    const far = connect(Number(new URL(served.url).port), "127.0.0.1");
    for (const socket of [near, far]) sockets.push(socket.on("error", () => {}));
    near.pipe(far).pipe(near);
  });
  const port = await freePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  await using world = await SessionWorld.open(
    {
      url: `http://127.0.0.1:${port}`,
      close: () => served.close(),
    },
    { settings: { retryPolicy: { ...defaultApplySettings.retryPolicy, initialIntervalMs: 10_000 } } },
  );
  const rule = { concurrency: 0, description: "", disabled: false };
  await world.request({
    kind: "change-limit-rules",
    changes: [{ pattern: "handler:mail/*", rule, expectedVersion: -1 }],
  });
  const sent = await Promise.all(Array.from({ length: 350 }, () => world.client.send(shop.buy)));
  const last = sent.at(-1)?.invocationId ?? "";
  await until(() => world.row(last).open.size > 0);
  const [call] = world.row(last).open.values();

  for (const socket of sockets) socket.destroy();
  while (world.engine.health().runningAttempts === sent.length) await setImmediate();
  await world.request({ kind: "kill", id: call?.detail ?? "" });
  await until(() => world.status(last) === "backing-off");
  assert.equal(world.row(last).retryCount, 0);
});

it("calls to a stopped process wait without attempts, and complete when it returns", async () => {
  const { services, send, release } = mailer();
  const options = { services, port: await freePort(), drainTimeout: "1ms" } as const;
  let served = await serve(options);
  await using world = await SessionWorld.open({ url: served.url, close: () => served.close() });
  await served.close();
  const ids = await send(world, 10);
  await until(() => isDown(world) === true);
  ids.push(...(await send(world, 50)));
  assert.equal(world.row(ids.at(-1) ?? "").attempt, 0);
  assert.match(reason(world, ids.at(-1)), /^no-process: deployment .* is unreachable/);
  release();
  served = await serve(options);
  await completion(world, ids);
});

for (const http of ["1.1", "2"] as const) {
  it(`calls to a stopped HTTP/${http} endpoint wait without attempts`, async () => {
    const { services, send } = mailer();
    const { close, ...reach } = await overRequests(http)(services);
    await using world = await SessionWorld.open(reach);
    await close?.();
    await send(world, 10);
    await until(() => isDown(world) === true);
    assert.equal(world.row((await send(world, 50)).at(-1) ?? "").attempt, 0);
  });
}

it("calls to a process at sessionsMax wait until it has capacity", async () => {
  const { services, send, release } = mailer();
  const served = await serve({ services, port: 0, drainTimeout: "1ms", sessionsMax: 2 });
  await using world = await SessionWorld.open({ url: served.url, close: () => served.close() });
  const ids = await send(world, 15);
  await until(() => isDown(world) === false);
  ids.push(...(await send(world, 50)));
  await until(() => /^limit: .*sessionsMax/.test(reason(world, ids.at(-1))));
  release();
  await completion(world, ids);
});
