/**
 * Defines the services of `golden-restored-work.test.ts`. This file is also the program that wrote the test's fixture in format 11:
 *
 *     node_modules/.bin/node packages/storage/src/testing/restored-work.ts DIR
 *
 * `data` was restored from a backup that lacks the commits in the application's database, `shop.db`. It holds the same work twice:
 * once in the checkpoint, and once only in the log after it. Both have fingerprints of these handlers, which must not change.
 */
import { globSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { openCommitQuestion } from "@holdfast/engine";
import { service, transaction } from "@holdfast/sdk";
import { Engine, LocalClient } from "@holdfast/server";
import { createInProcessEndpoints, systemClock } from "@holdfast/server/internals";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { backUpOffline } from "../backup/offline-backup.ts";
import { restoreBackup } from "../backup/restore.ts";
import { openDataDirectory } from "../data-directory.ts";
import { PLACES } from "./timed-work.ts";

const CENTURY_MS = 36_500 * 86_400_000;
/** The amount of every lost commit. */
export const LOST_AMOUNT = 1;

/** An attempt of an invocation in `blocked` makes no progress. */
function servicesOf(db: DatabaseSync, blocked: ReadonlySet<string>) {
  const bank = service("bank", {
    book: async (ctx, amount: number) => {
      if (blocked.has(ctx.invocationId)) await new Promise(() => {});
      const insert = `INSERT INTO ledger (amount) VALUES (${amount})`;
      return await transaction(ctx, db, "book", (tx) => Number(tx.prepare(insert).run().lastInsertRowid));
    },
  });
  const shop = service("shop", {
    pay: async (ctx) => await ctx.call(bank.book, await ctx.signal<number>("amount")),
    price: async (ctx, { id, amount }: { id: string; amount: number }) =>
      ctx.sendSignal(id, "amount", amount),
  });
  return { bank, shop };
}

/** Disposing of the result stops the engine without a checkpoint, like a crash. */
export async function openShop(data: string, database: string) {
  const db = new DatabaseSync(database);
  db.exec("CREATE TABLE IF NOT EXISTS ledger (amount integer)");
  const blocked = new Set<string>();
  const { bank, shop } = servicesOf(db, blocked);
  const directory = await openDataDirectory(data, { segmentBytes: 16 * 1024 });
  const engine = await Engine.open({
    clock: systemClock,
    log: directory.log,
    store: directory.store,
    settings: { restoreWindowMs: CENTURY_MS },
    endpoints: createInProcessEndpoints([bank, shop], { log: () => {} }),
    checkpoints: { intervalMs: 3_600_000 },
    onFailed: (reason) => {
      throw reason;
    },
    onWarning: console.warn,
  });
  const client = new LocalClient(engine);
  const rows = () => [...engine.tables.invocations.all()].map(([, row]) => row);
  const idOf = (key: string): string => rows().find((row) => row.idempotencyKey === key)?.id ?? "";
  return {
    engine,
    client,
    blocked,
    shop,
    idOf,
    calleeOf: (key: string) => rows().find(({ source }) => source.id === idOf(key)),
    price: (key: string, amount: number) => client.call(shop.price, { id: idOf(key), amount }),
    ledger: () =>
      db
        .prepare("SELECT amount FROM ledger ORDER BY rowid")
        .all()
        .map(({ amount }) => amount),
    async [Symbol.asyncDispose](): Promise<void> {
      engine.abandon();
      await directory.close();
      db.close();
    },
  };
}

type Opened = Awaited<ReturnType<typeof openShop>>;

/** Continues a payment with another amount than that of its lost commit. Returns the ID of the callee that asks. */
async function causeQuestion({ price, calleeOf }: Opened, key: string): Promise<string> {
  await price(key, LOST_AMOUNT + 1);
  return await until(() => {
    const callee = calleeOf(key);
    return callee && openCommitQuestion(callee) && callee.id;
  });
}

async function restoreInto(data: string, original: string): Promise<void> {
  await using backup = await backUpOffline(original, "0.7.0");
  await restoreBackup(backup.contents, data, { activate: true });
}

async function writeFixture(path: string): Promise<void> {
  // A stack trace would store the writer's file paths.
  Error.stackTraceLimit = 0;
  mkdirSync(path);
  using original = new TemporaryDirectory();
  const [data, database] = [join(path, "data"), join(path, "shop.db")];
  const keys = PLACES.flatMap((place) =>
    ["waiting", "asked", "answered"].map((state) => `${place} ${state}`),
  );
  {
    await using opened = await openShop(original.path, database);
    for (const idempotencyKey of keys)
      await opened.client.send(opened.shop.pay, undefined, { idempotencyKey });
  }
  await restoreInto(data, original.path);
  {
    await using opened = await openShop(original.path, database);
    for (const key of keys) {
      await opened.price(key, LOST_AMOUNT);
      await opened.client.handle(opened.idOf(key)).attach();
    }
  }
  {
    await using opened = await openShop(data, database);
    for (const place of PLACES) {
      await causeQuestion(opened, `${place} asked`);
      const id = await causeQuestion(opened, `${place} answered`);
      opened.blocked.add(id);
      await opened.client.handle(id).act("resolve-commit", { answer: "new" });
      if (place === "checkpoint") await opened.engine.checkpoint();
    }
  }
  for (const name of globSync(["lock.*", "checkpoint.db-*", "running", "log/*.spare"], { cwd: data }))
    rmSync(join(data, name));
}

if (import.meta.main) await writeFixture(process.argv[2] ?? "");
