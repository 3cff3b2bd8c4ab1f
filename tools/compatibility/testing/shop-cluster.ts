/** A cluster of three members under load, whose members a test replaces with other versions. */
import assert from "node:assert/strict";

import {
  BUSY_MACHINE_LIMITS,
  BUSY_MACHINE_SETTINGS,
  type Json,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { ACCOUNTS, ShopLoad } from "./shop-load.ts";
import {
  type Execution,
  executionsIn,
  request,
  type ShopHandlers,
  type ShopMember,
  startHandlers,
  startReplica,
  startServer,
  untilReady,
} from "./shop.ts";

export const NAMES: readonly string[] = ["one", "two", "three"];
/** Frequent checkpoints make each version verify and trim a log with the other's entries. */
const CHECKPOINT_ENTRIES = 200;
/** Leaders change only when a test stops them, and not because the machine is busy, or through rebalancing. */
const TAKE_OVER_AFTER = "1m";
/** Upgraded members have a restore window, whose rules must wait for the new format. */
const RESTORE_WINDOW_MS = 86_400_000;

export type Topology = "servers" | "partitions" | "embedded replicas";

type StartOptions = { readonly finishUpgradeAfter?: string; readonly directory?: string };

export class ShopCluster implements AsyncDisposable {
  readonly work: TemporaryDirectory = new TemporaryDirectory();
  readonly #resources = new AsyncDisposableStack();
  readonly #topology: Topology;
  readonly #logUrl: string;
  /** The members that receive traffic. A stopping member stays, so that requests meet its shutdown. */
  readonly #running = new Map<string, ShopMember>();
  readonly #started: ShopMember[] = [];
  readonly #handlers: ShopHandlers[] = [];
  #load: ShopLoad | undefined;
  /** The checkout with which the cluster started. It lacks the newer settings. */
  #release: string | undefined;

  constructor(topology: Topology, logUrl: string) {
    this.#topology = topology;
    this.#logUrl = logUrl;
    this.#resources.use(this.work);
  }

  get anyMember(): ShopMember {
    return [...this.#running.values()][0] as ShopMember;
  }

  async open(checkout: string): Promise<void> {
    this.#release = checkout;
    for (const name of NAMES) await this.start(name, checkout);
    await this.deployHandlers(checkout);
    this.#load = new ShopLoad(() => [...this.#running.values()]);
    await this.progress();
  }

  /** Does nothing for embedded replicas, which bring their handlers. */
  async deployHandlers(checkout: string): Promise<void> {
    if (this.#topology === "embedded replicas") return;
    const handlers = this.#resources.use(await startHandlers(checkout));
    this.#handlers.push(handlers);
    assert.equal((await this.admin("/deployments", { url: handlers.url })).status, 201);
  }

  async start(name: string, checkout: string, options: StartOptions = {}): Promise<void> {
    const member = this.#resources.use(await this.#spawn(name, checkout, options));
    this.#started.push(member);
    await untilReady(member);
    this.#running.set(name, member);
  }

  #spawn(
    name: string,
    checkout: string,
    { finishUpgradeAfter, directory = name }: StartOptions,
  ): Promise<ShopMember> {
    const data = this.work.file(directory);
    const isUpgraded = checkout !== this.#release;
    const cluster = {
      name,
      checkpointEntries: CHECKPOINT_ENTRIES,
      takeOverAfter: TAKE_OVER_AFTER,
      ...(finishUpgradeAfter && { finishUpgradeAfter }),
    };
    if (this.#topology === "embedded replicas")
      return startReplica(checkout, {
        dir: data,
        limits: BUSY_MACHINE_LIMITS,
        ...(isUpgraded && { settings: { restoreWindowMs: RESTORE_WINDOW_MS } }),
        cluster: { ...cluster, log: this.#logUrl },
      });
    const settings = {
      ...(isUpgraded && { ...BUSY_MACHINE_SETTINGS, "backup.restoreWindow": `${RESTORE_WINDOW_MS}ms` }),
      ...Object.fromEntries(Object.entries(cluster).map(([key, value]) => [`cluster.${key}`, value])),
      ...(this.#topology === "partitions" && { "partitions.count": 2 }),
      "log.url": this.#logUrl,
    };
    return startServer(checkout, { data, settings });
  }

  /** Stops a member, and starts the checkout in its place, by default on the same data directory. */
  async replace(name: string, checkout: string, options: StartOptions = {}): Promise<void> {
    const member = this.#running.get(name) as ShopMember;
    assert.equal(member.exit, undefined, member.output);
    assert.equal((await member.stop()).code, 0, member.output);
    this.#running.delete(name);
    await this.start(name, checkout, options);
    await this.progress();
  }

  async progress(): Promise<void> {
    await this.#load?.progress();
  }

  /** Sends a GET, or a POST if there is a body, and repeats it while there is no leader. */
  admin(path: string, body?: object): Promise<{ status: number; body: Json }> {
    const init = body && {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
    const attempt = async (): Promise<{ status: number; body: Json } | undefined> => {
      const response = await fetch(this.anyMember.adminUrl + path, init);
      return response.status === 503 ? undefined : { status: response.status, body: await response.json() };
    };
    return until(attempt, path, { pauseMs: 100 });
  }

  /** Returns the cluster's status once it satisfies the condition. */
  status(isWanted: (info: Json) => boolean = () => true): Promise<Json> {
    let info: Json;
    const attempt = async (): Promise<Json> => {
      info = (await this.admin("/cluster")).body;
      return isWanted(info) ? info : undefined;
    };
    return until(attempt, () => JSON.stringify(info), { pauseMs: 200 });
  }

  /** With partitions, returns the leader of the first one. An embedded replica's name has a random suffix. */
  async leader(): Promise<string> {
    const { servers } = await this.status();
    return NAMES.find((name) => servers[0].name.startsWith(name)) as string;
  }

  /** Stops the traffic, and checks that each acknowledged request took effect once, and that no process exited by itself. */
  async checkBooks(): Promise<string> {
    const load = this.#load as ShopLoad;
    await load.finish();
    for (const id of load.orders) {
      const result = await request(this.anyMember, `/restate/workflow/order/${id}/attach`);
      assert.deepEqual(result, [`reserve ${id}`, `payment ${id}`, `ship ${id}`]);
    }
    await checkLedgers(this.anyMember, load);
    await until(async () => {
      const { items } = (await this.admin("/invocations/count")).body;
      return items.every(({ status }: Json) => status === "completed");
    }, "all invocations have completed");
    for (const member of this.#running.values()) assert.equal(member.exit, undefined, member.output);
    // A supervisor would restart the process of a partition.
    for (const { output } of this.#started) assert.doesNotMatch(output, /newer version|partition-stopped/);

    await Promise.all([...this.#handlers, ...this.#running.values()].map((each) => each.stop()));
    for (const handlers of this.#handlers)
      assert.ok(handlers.executions().some(({ effect }) => effect.startsWith("ship ")));
    const executions = [
      ...this.#handlers.flatMap((handlers) => handlers.executions()),
      ...this.#started.flatMap(({ output }) => executionsIn(output)),
    ];
    const effectCount = checkEffects(executions, load);
    return `${effectCount} effects, ${executions.length} executions, ${load.unknownSends.length} unacknowledged sends`;
  }

  /** The clients stop first, because they would keep retrying without the members. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#load?.[Symbol.asyncDispose]();
    await this.#resources.disposeAsync();
  }
}

/** Each booking and order must be in the state once, and a booking at the position that its caller received. */
async function checkLedgers(server: ShopMember, load: ShopLoad): Promise<void> {
  const ledgers = new Map<string, string[]>();
  for (const account of ACCOUNTS) ledgers.set(account, await request(server, `/ledger/${account}/read`));
  for (const { id, account, position } of load.bookings) assert.equal(ledgers.get(account)?.[position], id);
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
