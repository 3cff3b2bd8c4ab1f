/** Upgrades a cluster of an earlier release under load, as docs/operations/high-availability.md#upgrade-a-cluster describes. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { type EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { LOG_BACKENDS } from "../../packages/cli/src/testing/log-backends.ts";
import { ROOT } from "../source-files.ts";
import { BASELINE_RELEASES, installRelease, lacksRelease } from "./testing/releases.ts";
import { ACCOUNTS, ShopLoad } from "./testing/shop-load.ts";
import { type Execution, request, startHandlers, startServer, untilReady } from "./testing/shop.ts";

const NAMES = ["one", "two", "three"];
const UPGRADES = BASELINE_RELEASES.flatMap((release) =>
  LOG_BACKENDS.map((backend) => ({ release, backend })),
);

for (const { release, backend } of UPGRADES) {
  const skip = lacksRelease(release.commit) ?? backend.skip;
  test(
    `each acknowledged request takes effect once during an upgrade from ${release.name} on ${backend.name}`,
    { skip },
    async (t) => {
      const previous = await installRelease(release.commit);
      await using resources = new AsyncDisposableStack();
      const work = resources.use(new TemporaryDirectory());
      const logUrl = (await backend.start(resources)).url("shop");
      /** The servers that receive traffic. A stopping server stays, so that requests meet its shutdown. */
      const servers = new Map<string, EngineProcess>();
      const anyServer = (): EngineProcess => [...servers.values()][0];
      const start = async (name: string, checkout: string): Promise<void> => {
        // Frequent checkpoints make each version verify and trim a log with the other's entries.
        const settings = { "log.url": logUrl, "cluster.name": name, "cluster.checkpointEntries": 200 };
        const server = resources.use(await startServer(checkout, { data: work.file(name), settings }));
        await untilReady(server);
        servers.set(name, server);
      };

      for (const name of NAMES) await start(name, previous);
      const oldHandlers = resources.use(await startHandlers(previous));
      await anyServer().register(oldHandlers.url);
      const load = resources.use(new ShopLoad(() => [...servers.values()]));
      await load.progress();

      const outdated = new Set(NAMES);
      while (outdated.size > 0) {
        const leader = await leaderOf(servers);
        const name = [...outdated].find((each) => each !== leader) ?? leader;
        const server = servers.get(name);
        assert.equal((await server.stop()).code, 0, server.output);
        servers.delete(name);
        outdated.delete(name);
        await start(name, ROOT);
        await load.progress();
      }

      const newHandlers = resources.use(await startHandlers(ROOT));
      await anyServer().register(newHandlers.url);
      await load.progress();
      await load.finish();

      for (const id of load.orders) {
        const result = await request(anyServer(), `/restate/workflow/order/${id}/attach`);
        assert.deepEqual(result, [`reserve ${id}`, `payment ${id}`, `ship ${id}`]);
      }
      await checkLedgers(anyServer(), load);
      await until(async () => {
        const { items } = await (await fetch(`${anyServer().adminUrl}/invocations/count`)).json();
        return items.every(({ status }) => status === "completed");
      }, "all invocations have completed");
      for (const server of servers.values()) assert.equal(server.exit, undefined, server.output);

      await Promise.all([oldHandlers.stop(), newHandlers.stop()]);
      for (const handlers of [oldHandlers, newHandlers])
        assert.ok(handlers.executions().some(({ effect }) => effect.startsWith("ship ")));
      const executions = [...oldHandlers.executions(), ...newHandlers.executions()];
      const effectCount = checkEffects(executions, load);
      t.diagnostic(
        `${effectCount} effects, ${executions.length} executions, ${load.unknownSends.length} unacknowledged sends`,
      );
    },
  );
}

function leaderOf(servers: ReadonlyMap<string, EngineProcess>): Promise<string> {
  return until(async () => {
    for (const [name, { adminUrl }] of servers)
      if (/^holdfast_cluster_leading 1$/m.test(await (await fetch(`${adminUrl}/metrics`)).text()))
        return name;
    return undefined;
  }, "a leader");
}

/** Each booking and order must be in the state once, and a booking at the position that its caller received. */
async function checkLedgers(server: EngineProcess, load: ShopLoad): Promise<void> {
  const ledgers = new Map<string, string[]>();
  for (const account of ACCOUNTS) ledgers.set(account, await request(server, `/ledger/${account}/read`));
  for (const { id, account, position } of load.bookings) assert.equal(ledgers.get(account)[position], id);
  assert.deepEqual(
    [...ledgers.values()].flat().toSorted(),
    [...load.bookings.map(({ id }) => id), ...load.orders].toSorted(),
  );
}

/**
 * A step that a change of leader interrupts runs again with the same idempotency key, so an effect is counted once for each key.
 * Returns the number of effects.
 */
function checkEffects(executions: readonly Execution[], load: ShopLoad): number {
  const byKey = new Map(executions.map(({ idempotencyKey, effect }) => [idempotencyKey, effect]));
  const effects = [...byKey.values()];
  const expected = [
    ...[...load.calls, ...load.sends].map((id) => `deliver ${id}`),
    ...load.unknownSends.map((id) => `deliver ${id}`).filter((effect) => effects.includes(effect)),
    ...load.bookings.map(({ id }) => `book ${id}`),
    ...load.orders.flatMap((id) => [`reserve ${id}`, `book ${id}`, `ship ${id}`]),
  ];
  assert.deepEqual(effects.toSorted(), expected.toSorted());
  return effects.length;
}
