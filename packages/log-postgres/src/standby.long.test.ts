import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";
import { postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

import { openPostgresLogStore } from "./postgres-entry-store.ts";

const WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

async function startPair(t: TestContext) {
  const primary = await PostgresServer.start({ settings: ["synchronous_standby_names='*'"] });
  t.after(() => primary.kill());
  const standby = await PostgresServer.startStandby(primary, {});
  t.after(() => standby.kill());
  // With warnings suppressed, a cancelled wait looks like a successful one.
  const url = `postgres://postgres@127.0.0.1:${primary.port},127.0.0.1:${standby.port}/postgres?options=-cclient_min_messages%3Derror`;
  const open = async () => {
    const store = await openPostgresLogStore(url);
    t.after(() => store.close());
    return store;
  };
  /** Interrupts stuck statements, as an administrator would, until `work` settles. */
  const interrupting = async (how: string, work: Promise<unknown>) => {
    let outcome;
    work.then(
      () => (outcome = "believed"),
      () => (outcome = "rejected"),
    );
    await until(() => (primary.query(`SELECT ${how}(pid) ${WAITING}`), outcome), "its end", { pauseMs: 50 });
    return outcome;
  };
  return { primary, standby, url, open, interrupting };
}

const skip = postgresPrograms() === undefined && "needs a server: apt-get install postgresql";

describe("while the synchronous standby is down", { skip }, () => {
  it("nothing that the standby lacks is reported, and all servers continue after a failover", async (t) => {
    const { primary, standby, open, interrupting } = await startPair(t);
    const logOn = async (writer: string) => SharedLog.open({ store: await open(), writer, edition: 1 });
    const leader = await logOn("leader");
    t.after(() => leader.close());
    await leader.lead();
    const follower = await logOn("follower");
    const stores = await Promise.all(Array.from({ length: 6 }, open));
    await standby.kill();

    let outcome;
    void leader.append({ position: 2, payload: Buffer.from("a call") }, 1).then((found) => (outcome = found));
    await until(() => primary.query(`SELECT pg_cancel_backend(pid) ${WAITING}`).length > 0);
    await until(() => primary.query("SELECT max(position) FROM holdfast.entry")[0] === "2");
    // A commit would wait for the standby.
    assert.deepEqual([await follower.poll(), follower.lastRead.position], [[], 2]);
    const attempts = {
      follow: () => follower.next(),
      lead: () => follower.lead(),
      range: () => stores[0].range(),
      read: () => stores[1].read(2),
      agree: () => stores[2].agree("secret", Buffer.from("a")),
      recall: () => stores[3].recall("secret"),
      trim: () => stores[4].trim(1),
      put: () => stores[5].put(3, Buffer.from("b")),
    };
    for (const [index, [name, attempt]] of Object.entries(attempts).entries()) {
      const how = index % 2 === 1 ? "pg_cancel_backend" : "pg_terminate_backend";
      assert.equal(await interrupting(how, attempt()), "rejected", name);
    }
    assert.equal(outcome, undefined);

    await primary.kill();
    await standby.start();
    standby.query("ALTER SYSTEM SET synchronous_standby_names = ''");
    standby.query("SELECT pg_reload_conf()");
    assert.deepEqual(standby.query("SELECT max(position) FROM holdfast.entry"), ["1"]);
    standby.promote();
    assert.equal(await until(() => outcome), "ok");
    const [batch] = await until(() => follower.next().catch(() => undefined));
    assert.equal(Buffer.from(batch.payload).toString(), "a call");
  });

  it("retrying servers use no additional connections, and continue when the standby is back", async (t) => {
    const { primary, standby, url, open } = await startPair(t);
    const store = await open();
    await standby.kill();
    await assert.rejects(store.put(1, Buffer.from("a")), /timed out after/);
    const attempts = [store.put(1, Buffer.from("a")), openPostgresLogStore(url), openPostgresLogStore(url)];
    await Promise.all(attempts.map((attempt) => assert.rejects(attempt)));
    assert.deepEqual(primary.query(`SELECT count(*) ${WAITING}`), ["1"]);
    await standby.start();
    await until(async () => (await store.put(2, Buffer.from("b")).catch(() => undefined)) === "stored");
  });

  it("an entry that only the primary has is not trusted", async (t) => {
    const { primary, standby } = await startPair(t);
    const store = await openPostgresLogStore(primary.url());
    assert.equal(await store.put(1, Buffer.from("both")), "stored");
    standby.signal("SIGSTOP");
    const put = assert.rejects(store.put(2, Buffer.from("one")));
    await until(
      () => primary.query(`SELECT pid ${WAITING}`).length === 1,
      "the entry to wait for the standby",
    );
    await primary.kill();
    await put;
    // The primary's disk has the entry, so it is visible after the restart. If this machine were lost too, the entry would
    // be lost.
    await primary.start();
    await assert.rejects(openPostgresLogStore(primary.url()), /standby or its disk is not responding/);
    standby.signal("SIGCONT");
    assert.equal((await until(() => store.read(1).catch(() => undefined)))?.length, 2);
    await store.close();
  });
});
