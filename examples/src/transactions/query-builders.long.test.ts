// Runs the adapters of docs/reference/transactions.md with the real libraries, on real databases.

import assert from "node:assert/strict";
import { before, it } from "node:test";
import { fileURLToPath } from "node:url";

import { TerminalError, transaction, workflow } from "@holdfast/sdk/v1";
import { runProgram, until } from "@holdfast/testkit";

import { randomTransactions } from "../../../packages/server/src/behavior/transactions/random-transactions.contract.ts";
import { backUp, open } from "../../../packages/server/src/behavior/transactions/testing/restored-engine.ts";
import { openShop } from "../../../packages/server/src/behavior/transactions/testing/shop-database.ts";
import {
  MYSQL_KINDS,
  POSTGRES,
} from "../../../packages/server/src/behavior/transactions/testing/user-databases.ts";
import { openPool } from "../../../packages/server/src/behavior/transactions/testing/user-pool.ts";
import {
  handleContract,
  isClosed,
} from "../../../packages/server/src/behavior/transactions/transaction-handle.contract.ts";
import { openDrizzle, openKysely, openPrisma } from "./testing/query-builders/open.ts";

const directory = fileURLToPath(new URL("./testing/query-builders/", import.meta.url));
const module = import.meta.resolve("./testing/query-builders/open.ts");
const TSC = fileURLToPath(new URL("../../../node_modules/.bin/tsc", import.meta.url));

before(async () => {
  await runProgram("npm", ["ci", "--ignore-scripts", "--silent"], { directory });
  // Generating a client does not use the schema engine. Naming any program as that engine prevents its download.
  const environment = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: "1" };
  for (const schema of ["postgresql.prisma", "mysql.prisma"]) {
    const args = ["node_modules/prisma/build/index.js", "generate", "--schema", schema];
    await runProgram(process.execPath, args, { directory, environment });
  }
});

it("the adapters for Drizzle and Prisma compile", () =>
  runProgram(TSC, ["--noEmit", "--project", "adapters.json"], { directory }));

for (const [library, connect] of Object.entries({ Kysely: openKysely, Drizzle: openDrizzle }))
  for (const moment of ["while idle", "before BEGIN", "between statements", "during a statement"])
    it(
      `${library} survives a PostgreSQL connection that is lost ${moment}`,
      { skip: POSTGRES.skip },
      async (t) => {
        const server = await POSTGRES.start();
        // With one connection, a connection that is not released blocks every later statement.
        const shop = await openShop(t, server, (url) => connect(url, 1));
        const { db, run, book, ledger, outcome, driverPool } = shop;
        const admin = await openPool(shop.url);
        t.after(() => admin.end().then(server.stop));
        const [{ pid }] = await run("SELECT pg_backend_pid() AS pid");
        const statement = `SELECT pg_terminate_backend(${pid})`;
        const client = await driverPool.connect();
        client.release();
        let isLost = false;
        const closed = new Promise((resolve) => client.once("end", resolve)).then(() => (isLost = true));
        const terminate = () => admin.run(statement).then(() => closed);

        if (moment === "while idle") await terminate();
        const query = client.query.bind(client);
        client.query = (first, ...rest) =>
          moment === "before BEGIN" && /^(begin|start transaction)/i.test(first.text ?? first)
            ? terminate().then(() => query(first, ...rest))
            : query(first, ...rest);
        const work = async (tx) => {
          await book(tx, 1);
          if (!isLost) await (moment === "between statements" ? terminate() : run(statement, tx));
          await book(tx, 2);
          return "booked";
        };
        assert.equal(await outcome((ctx) => transaction(ctx, db, "book", work)), "booked");
        assert.deepEqual([isLost, await ledger()], [true, [1, 2]]);
      },
    );

for (const [library, connect] of Object.entries({
  Kysely: openKysely,
  Drizzle: openDrizzle,
  Prisma: openPrisma,
}))
  for (const kind of [POSTGRES, ...MYSQL_KINDS]) {
    handleContract(kind, connect, library);
    randomTransactions(kind, { orders: 60, kills: 2 }, { module, connect: connect.name });

    it(
      `${library} on ${kind.name}: reuses a lost commit, and asks about another`,
      { skip: kind.skip },
      async (t) => {
        const server = await kind.start();
        const { db, book, ledger } = await openShop(t, server, connect);
        const order = workflow("order", (ctx, cents: number) =>
          transaction(ctx, db, "book", (tx) => book(tx, cents).then(() => cents)),
        );
        const options = { settings: { restoreWindowMs: 86_400_000 } };
        const original = await open(t, undefined, [order], options);
        const backup = await backUp(original);
        for (const key of ["same", "changed"]) await original.call(order, key, 1);
        const restored = await open(t, backup, [order], options);
        t.after(() => server.stop());
        assert.equal(await restored.call(order, "same", 1), 1);
        const { invocationId: id } = await restored.send(order, "changed", 2);
        const { lost } = await until(() => restored.engine.tables.invocations.get(id).extras?.commitQuestion);
        assert.deepEqual([lost[0].evidence, lost[0].result], ['input for key "changed": 1', "1"]);
        await restored.handle(id).act("resolve-commit", { answer: lost[0].id });
        assert.deepEqual([await restored.handle(id).attach(), await ledger()], [1, [1, 1]]);
      },
    );

    it(
      `${library} on ${kind.name}: builders, savepoints, options and undo`,
      { skip: kind.skip },
      async (t) => {
        const server = await kind.start();
        const { db, run, orders, outcome, cleaned } = await openShop(t, server, connect).finally(() =>
          t.after(server.stop),
        );
        await run("CREATE TABLE orders (id varchar(20) PRIMARY KEY, item text)");
        const late = [];
        const kept = async (tx) => {
          late.push(orders.insert(tx, "late"));
          await orders.insert(tx, "kept")();
          const nested = async (inner) => {
            late.push(orders.insert(inner, "late and nested"));
            await orders.insert(inner, "nested")();
            await orders.insert(inner, "kept")();
          };
          if (orders.nest) await assert.rejects(orders.nest(tx, nested));
          return await orders.list(tx);
        };
        const failure = await outcome(async (ctx) => {
          const list = await transaction(ctx, db, "kept", kept, { isolationLevel: "serializable" });
          const undo = (tx) => orders.remove(tx, "undone");
          await transaction(ctx, db, "undone", async (tx) => void (await orders.insert(tx, "undone")()), {
            undo,
          });
          throw new TerminalError(JSON.stringify(list));
        });
        assert.equal(failure, 'failed: [{"id":"kept"}]');
        for (const send of late) await assert.rejects(async () => await send(), isClosed);
        const options = { readOnly: true, retry: { attempts: 1 } };
        const write = async (tx) => void (await orders.insert(tx, "read only")());
        assert.match(
          await outcome((ctx) => transaction(ctx, db, "write", write, options)),
          /^(failed|paused): [^]*(read.?only|Failed query: insert)/i,
        );
        assert.deepEqual(await run("SELECT id FROM orders"), [{ id: "kept" }]);
        let commits = 0;
        const once = { deduplicate: { key: "order-7", retention: "8d" }, undo: () => {} };
        const results = [];
        for (const fails of [false, true, false])
          results.push(
            await outcome(async (ctx) => {
              const result = await transaction(ctx, db, "once", () => `commit ${++commits}`, once);
              if (fails) throw new TerminalError(result);
              return result;
            }),
          );
        assert.deepEqual(results, ["commit 1", "failed: commit 1", "commit 2"]);
        await cleaned();
      },
    );
  }
