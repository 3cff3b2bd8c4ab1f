/** Kills the process before and after every statement of a transaction, its undo, and outbox processing. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, TemporaryDirectory } from "@holdfast/testkit";

import { bundleProgram } from "./testing/bundle-program.ts";
import { MYSQL_KINDS, POSTGRES, SQLITE } from "./testing/user-databases.ts";
import { openPool } from "./testing/user-pool.ts";

const build = new TemporaryDirectory();
const PROGRAM = build.file("dying-program.mjs");
await bundleProgram(fileURLToPath(new URL("./testing/dying-program.ts", import.meta.url)), PROGRAM);

for (const kind of [SQLITE, POSTGRES, ...MYSQL_KINDS]) {
  describe(kind.name, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    /** Kills the program at each point in turn until it survives, and resolves with the bookings of each order. */
    async function killEverywhere(t, what) {
      using folder = new TemporaryDirectory();
      const url = await server.create();
      const { run, end } = await openPool(url);
      t.after(end);
      await run("CREATE TABLE ledger (name varchar(20), cents int)");
      for (let point = 1; ; point++) {
        const args = [PROGRAM, url, folder.path, what, String(point)];
        const environment = { NODE_COMPILE_CACHE: build.file("cache") };
        const { code, signal, stderr } = await new Child({ command: process.execPath, args, environment })
          .ended;
        if (signal === "SIGKILL") continue;
        assert.equal(code, 0, stderr);
        t.diagnostic(`${point - 1} kills`);
        const orders = Map.groupBy(await run("SELECT name, cents FROM ledger"), ({ name }) => name);
        return {
          kills: point - 1,
          orders: [...orders.values()].map((rows) => rows.map(({ cents }) => cents)),
        };
      }
    }

    it("a transaction and its undo are each committed once, with the same result", async (t) => {
      const { kills, orders } = await killEverywhere(t, "step");
      assert.ok(kills >= 28);
      assert.equal(orders.length, kills + 1);
      for (const cents of orders) assert.deepEqual([cents.length, cents[0] + cents[1]], [2, 0]);
    });

    it("each row of the outbox starts one invocation", async (t) => {
      const { kills, orders } = await killEverywhere(t, "outbox");
      assert.ok(kills >= 8);
      assert.deepEqual(
        orders,
        Array.from({ length: 2 * (kills + 1) }, () => [1]),
      );
    });
  });
}
