/** Tests that the log never relies on a commit that the replica lacks. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";
import { until } from "@holdfast/testkit";
import { lacksMysql, MysqlPair } from "@holdfast/testkit/mysql-pair";

import { openMysqlLogStore } from "./mysql-entry-store.ts";

const NEVER_MS = 1e9;
const bytes = Buffer.from("a");

for (const flavor of ["MySQL", "MariaDB"] as const)
  describe(`with a ${flavor} primary`, { skip: lacksMysql(flavor) }, () => {
    const start = async (t, fallbackMs: number, settings: string[] = []) => {
      const pair = await MysqlPair.start(flavor, { fallbackMs, settings });
      t.after(() => pair[Symbol.asyncDispose]());
      const open = async (url = pair.url()) => {
        const store = await openMysqlLogStore(url);
        t.after(() => store.close());
        return store;
      };
      const logOn = async (writer: string, options = {}) => {
        const log = await SharedLog.open({ store: await open(), writer, edition: 1, ...options });
        t.after(() => void log.close());
        return log;
      };
      const lastOn = async (server) =>
        (await server.query("SELECT MAX(position) AS n FROM holdfast.holdfast_entry"))[0].n;
      /** Returns the IDs of the log's sessions that are executing a statement. */
      const busy = async () =>
        (
          await pair.primary.query(
            "SELECT id FROM information_schema.processlist WHERE user = 'holdfast' AND command != 'Sleep'",
          )
        ).map(({ id }) => id);
      return { pair, open, logOn, lastOn, busy };
    };

    it("nothing is reported after a fallback to asynchronous replication, and all servers continue after a failover", async (t) => {
      const { pair, open, logOn, lastOn } = await start(t, NEVER_MS);
      // This leader sends no heartbeats. With a running clock, it would verify the log instead of writing to it.
      const leader = await logOn("leader", { now: () => 0 });
      await leader.lead();
      const follower = await logOn("follower");
      const stores = [];
      for (let count = 0; count < 7; count++) stores.push(await open());
      // These sessions begin before the fallback, so only the check after each commit can detect it.
      for (const store of stores) await store.range();
      await until(async () => (await lastOn(pair.replica)) === 1);
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = 200`);
      await pair.replica.kill();

      let outcome;
      void leader
        .append({ position: 2, payload: Buffer.from("a call") }, 1)
        .then((found) => (outcome = found));
      await until(() => leader.trouble);
      assert.equal(await lastOn(pair.primary), 2);
      assert.deepEqual([await follower.poll(), follower.lastRead.position], [[], 2]);
      const attempts = {
        follow: () => follower.next(),
        range: () => stores[0].range(),
        read: () => stores[1].read(2),
        agree: () => stores[2].agree("secret", bytes),
        recall: () => stores[3].recall("secret"),
        trim: () => stores[4].trim(1),
        put: () => stores[5].put(3, bytes),
        list: () => stores[6].files.list(),
        open: () => open(),
      };
      for (const [name, attempt] of Object.entries(attempts))
        await assert.rejects(attempt(), /no semi-synchronous replica/, name);
      assert.equal(outcome, undefined);

      await pair.primary.kill();
      await pair.restartReplica(false);
      assert.equal(await lastOn(pair.replica), 1);
      await pair.promote();
      await pair.rebuildReplica();
      assert.equal(await until(() => outcome), "ok");
      const [batch] = await until(() => follower.next().catch(() => undefined));
      assert.equal(Buffer.from(batch.payload).toString(), "a call");
    });

    it("a wait that an administrator ends is not a confirmation, and retries use no further connections", async (t) => {
      const { pair, open, busy } = await start(t, NEVER_MS);
      const [store, other] = [await open(), await open()];
      const waiting = async () => (await pair.status("wait_sessions")) !== "0";
      pair.replica.signal("SIGSTOP");
      const killed = assert.rejects(store.put(1, bytes), /timed out/);
      await until(waiting);
      await pair.primary.query(`KILL QUERY ${(await busy())[0]}`);
      await killed;
      for (let round = 0; round < 2; round++)
        await Promise.all(
          [store.range(), other.range(), open()].map((attempt) =>
            assert.rejects(attempt, /blocked|timed out/),
          ),
        );
      await until(async () => (await busy()).length <= 2);
      pair.replica.signal("SIGCONT");
      assert.deepEqual(await until(() => store.range().catch(() => undefined)), { first: 1, last: 1 });

      pair.replica.signal("SIGSTOP");
      const released = assert.rejects(store.put(2, bytes));
      await until(async () => (await busy()).length === 1);
      for (const value of ["OFF", "ON"])
        await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = ${value}`);
      await released;
    });

    it("an entry that only a restarted primary has is not trusted", async (t) => {
      const { pair, open, lastOn } = await start(t, NEVER_MS);
      const store = await open();
      await store.put(1, bytes);
      pair.replica.signal("SIGSTOP");
      const put = assert.rejects(store.put(2, bytes));
      await until(async () => (await pair.status("wait_sessions")) !== "0");
      await pair.primary.kill();
      await put;
      await pair.restartPrimary();
      assert.equal(await lastOn(pair.primary), 2);
      await assert.rejects(store.read(1), /no semi-synchronous replica/);
      pair.replica.signal("SIGCONT");
      assert.equal((await until(() => store.read(1).catch(() => undefined))).length, 2);
    });

    it("servers leave a former primary that still accepts writes, and never write to a writable replica", async (t) => {
      const { pair, open, logOn, lastOn } = await start(t, NEVER_MS);
      const leader = await logOn("leader");
      await leader.lead();
      const idle = await open();
      await idle.range();
      // With the primary's settings, the replica would wait for a replica of its own before it applied anything more.
      await pair.untilApplied();
      await pair.replica.query("SET GLOBAL read_only = OFF");
      await pair.replica.query(`SET GLOBAL ${pair.prefix}_enabled = ON`);
      const { port } = pair.replica;
      await assert.rejects(
        open(`mysql://holdfast:secret@127.0.0.1:${port}/holdfast`),
        /no semi-synchronous replica/,
      );

      await pair.promote();
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = OFF`);
      const promoted = await open(`mysql://holdfast:secret@127.0.0.1:${port}/holdfast`);
      assert.deepEqual(await promoted.range(), { first: 1, last: 1 });
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = ON`);
      const appended = leader.append({ position: 2, payload: bytes }, 1);
      await assert.rejects(idle.range());
      await until(() => leader.trouble);
      await pair.rebuildReplica();
      assert.deepEqual([await appended, await lastOn(pair.primary)], ["ok", 2]);
    });

    it("writes resume when a rebuilt replica connects, although no other program writes", async (t) => {
      const { pair, open } = await start(t, NEVER_MS);
      const store = await open();
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = 200`);
      await pair.replica.kill();
      await assert.rejects(store.put(1, bytes));
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = ${NEVER_MS}`);
      await pair.rebuildReplica();
      assert.equal(await pair.status("status"), "OFF");
      assert.equal(await until(() => store.put(2, bytes).catch(() => undefined)), "stored");
    });

    it("a writer leaves a former primary that lacks the previous entry", async (t) => {
      const { pair, open } = await start(t, NEVER_MS);
      const store = await open();
      await store.put(1, bytes);
      await pair.promote();
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = OFF`);
      const { port } = pair.primary;
      await (await open(`mysql://holdfast:secret@127.0.0.1:${port}/holdfast`)).put(2, bytes);
      // The old primary has no replica, so it cannot confirm that its rejection is current.
      await assert.rejects(store.put(3, bytes));
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = ON`);
      await pair.rebuildReplica();
      assert.equal(await store.put(3, bytes), "stored");
    });

    it("optional replication confirms commits with AFTER_COMMIT, and only an unconfirmed log continues without a replica", async (t) => {
      const { pair, open, busy } = await start(t, NEVER_MS);
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_wait_point = AFTER_COMMIT`);
      const store = await open(pair.url("replication=optional"));
      const unconfirmed = await open(pair.url("replication=unconfirmed"));
      assert.deepEqual([await store.put(1, bytes), store.caution], ["stored", undefined]);
      await store.range();
      pair.replica.signal("SIGSTOP");
      const put = assert.rejects(store.put(2, bytes), /timed out/);
      await until(async () => (await pair.status("wait_sessions")) !== "0");
      // The entry is already visible on the primary.
      await Promise.all([put, assert.rejects(store.range(), /timed out/)]);
      await Promise.all([store.put(2, bytes), store.range()].map((retry) => assert.rejects(retry)));
      await until(async () => (await busy()).length <= 2);
      pair.replica.signal("SIGCONT");
      assert.equal(await until(() => store.put(3, bytes).catch(() => undefined)), "stored");

      await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = 200`);
      await pair.replica.kill();
      await assert.rejects(store.put(4, bytes), /replication=unconfirmed/);
      assert.equal(await unconfirmed.put(5, bytes), "stored");
      assert.match(unconfirmed.caution, /can lose committed writes/);
    });

    it("optional replication confirms the first commit after it is enabled, without the Performance Schema", async (t) => {
      const { pair, open } = await start(t, NEVER_MS, ["--performance-schema=OFF"]);
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = OFF`);
      await pair.replica.kill();
      const store = await open(pair.url("replication=optional"));
      assert.equal(await store.put(1, bytes), "stored");
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = 1, GLOBAL ${pair.prefix}_enabled = ON`);
      await assert.rejects(store.put(2, bytes), /no semi-synchronous replica/);
    });

    it("a database that the binary log omits is rejected", async (t) => {
      const { open } = await start(t, NEVER_MS, ["--binlog-do-db=other"]);
      await assert.rejects(open(), /binary log includes/);
    });
  });
