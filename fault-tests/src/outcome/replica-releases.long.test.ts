/** Rolls a release out to embedded replicas on a shared log, and back, while orders are in flight. Only the books are judged. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { type Context, event, handler, service } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";
import {
  BUSY_MACHINE_LIMITS,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

/** The entries by idempotency key. */
const books = new Map<string, string>();
const book = (ctx: Context, entry: string) =>
  ctx.run("book", ({ idempotencyKey }) => void books.set(idempotencyKey, entry));
const entries = () => [...books.values()];
const scheduled = (name: string) =>
  handler({ schedule: { every: "1s", overlap: "allow", catchUp: "1h" } }, (ctx) =>
    book(ctx, `${name} ${ctx.schedule?.due.getTime()}`),
  );
const timesOf = (name: string) =>
  entries()
    .filter((entry) => entry.startsWith(name))
    .map((entry) => Number(entry.split(" ")[1]))
    .toSorted((a, b) => a - b);

const placed = event<string>("order/placed");
const packed = event<string>("order/packed", { key: (order) => order });
const common = {
  fulfill: handler({ on: placed }, async (ctx, order) => {
    await book(ctx, `charge ${order}`);
    await ctx.waitFor(packed, order);
    await book(ctx, `ship ${order}`);
  }),
  backup: scheduled("backup"),
};
// Release v2 adds a handler, a schedule and a subscriber.
const shopV2 = service("shop", {
  ...common,
  wrap: (ctx, order: string) => book(ctx, `wrap ${order}`),
  report: scheduled("report"),
});
const receipts = service("receipts", {
  send: handler({ on: placed }, (ctx, order) => book(ctx, `receipt ${order}`)),
});
const RELEASES = { v1: [service("shop", common)], v2: [shopV2, receipts] };

type Replica = { readonly release: keyof typeof RELEASES; readonly engine: Holdfast };

class Customers {
  readonly #required: string[] = [];
  /** An order that v1 accepts while v2 is running may also reach the subscriber of v2. */
  readonly #permitted: string[] = [];
  readonly #unpacked: string[] = [];
  #count = 0;

  /** Completes the orders of the previous round, and leaves a new one in flight for each replica. */
  async runRound(replicas: readonly Replica[]): Promise<void> {
    const previous = this.#unpacked.splice(0);
    for (const { release, engine } of replicas.toReversed()) {
      const order = `order-${++this.#count}`;
      await engine.emit(placed, order);
      this.#unpacked.push(order);
      this.#required.push(`charge ${order}`);
      if (replicas.some((each) => each.release === "v2")) this.#permitted.push(`receipt ${order}`);
      if (release === "v1") continue;
      await engine.send(shopV2.wrap, order);
      this.#required.push(`wrap ${order}`, `receipt ${order}`);
    }
    await this.#pack(replicas[0].engine, previous);
  }

  async audit(engine: Holdfast): Promise<void> {
    await this.#pack(engine, this.#unpacked);
    const allowed = new Set([...this.#required, ...this.#permitted]);
    const unexpected = entries().filter((entry) => entry.includes("order-") && !allowed.delete(entry));
    assert.deepEqual(unexpected, []);
  }

  async #pack(engine: Holdfast, orders: readonly string[]): Promise<void> {
    for (const order of orders) await engine.emit(packed, order);
    this.#required.push(...orders.map((order) => `ship ${order}`));
    const missing = () => this.#required.filter((entry) => !entries().includes(entry));
    await until(
      () => missing().length === 0,
      () => missing().join(", "),
    );
  }
}

const skip = postgresPrograms() === undefined && "needs PostgreSQL";

test("a rollout to embedded replicas and its rollback lose and double nothing", { skip }, async () => {
  await using resources = new AsyncDisposableStack();
  const folder = resources.use(new TemporaryDirectory());
  const postgres = resources.adopt(await PostgresServer.start(), (server) => server.stop());
  const customers = new Customers();
  const replicas: Replica[] = [];
  const nextRun = (name: string, after = Date.now()) =>
    until(() => timesOf(name).some((time) => time > after), `the next ${name}`);

  // Each new replica replaces the oldest of two.
  for (const [index, release] of (["v1", "v1", "v2", "v2", "v1", "v1"] as const).entries()) {
    const cluster = { log: postgres.url("shop"), takeOverAfter: "1m" } as const;
    const engine = await Holdfast.open({
      dir: folder.file(`replica-${index}`),
      services: RELEASES[release],
      release,
      cluster,
      limits: BUSY_MACHINE_LIMITS,
    });
    resources.defer(() => engine.close());
    await until(() => engine.cluster?.notReadyReason === undefined);
    replicas.push({ release, engine });
    await customers.runRound(replicas);
    if (release === "v2") await nextRun("report");
    if (replicas.length > 2) await replicas.shift()?.engine.close();
    await customers.runRound(replicas);
  }

  const rolledBackAt = Date.now();
  await nextRun("backup", rolledBackAt + 1_000);
  await customers.audit(replicas[0].engine);
  assert.deepEqual(
    timesOf("report").filter((time) => time > rolledBackAt),
    [],
  );
  for (const name of ["backup", "report"])
    await until(
      () => timesOf(name).every((time, index, [first]) => time === first + index * 1_000),
      () => `one ${name} for each second: ${timesOf(name).join()}`,
    );
});
