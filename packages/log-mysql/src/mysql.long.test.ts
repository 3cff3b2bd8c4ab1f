import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";
import { until, withLongTimeouts } from "@holdfast/testkit";
import { lacksMysql, MysqlPair } from "@holdfast/testkit/mysql-pair";

import { leading, testSharedLogIn } from "../../storage/src/shared/shared-log-store.contract.ts";
import { openMysqlLogStore } from "./mysql-entry-store.ts";

/** Defaults that would break the log if its sessions used them. */
const ADVERSE = [
  "--autocommit=0",
  "--transaction-isolation=SERIALIZABLE",
  "--sql-mode=ANSI,NO_BACKSLASH_ESCAPES",
  "--default-storage-engine=MyISAM",
  "--max-allowed-packet=4M",
  "--init-connect=SET sql_safe_updates = 1, sql_select_limit = 1",
];

for (const flavor of ["MySQL", "MariaDB"] as const)
  describe(`with ${flavor} and a replica`, { skip: lacksMysql(flavor) }, () => {
    let pair: MysqlPair;
    before(async () => void (pair = await MysqlPair.start(flavor, { settings: ADVERSE })));
    after(() => pair[Symbol.asyncDispose]());

    const open = async (t, prefix: string, url = pair.url(`prefix=${prefix}`)) => {
      const store = await openMysqlLogStore(withLongTimeouts(url));
      t.after(() => store.close());
      return store;
    };
    const count = async (table: string) =>
      (await pair.primary.query(`SELECT COUNT(*) AS n FROM holdfast.${table}`))[0].n;
    const setting = async (t, name: string, value: string | number) => {
      const [{ old }] = await pair.primary.query(`SELECT @@global.${name} AS old`);
      t.after(() => pair.primary.query(`SET GLOBAL ${name} = ?`, [old]));
      await pair.primary.query(`SET GLOBAL ${name} = ?`, [value]);
    };

    testSharedLogIn(flavor, (name) => openMysqlLogStore(withLongTimeouts(pair.url(`prefix=${name}`))));

    it("an append is one commit, and a follower commits nothing", async (t) => {
      const logOn = async (writer: string) =>
        SharedLog.open({ store: await open(t, "steady"), writer, edition: 1, now: () => 0 });
      const commits = async () => Number(await pair.status("yes_tx"));
      const leader = await logOn("leader");
      await leader.lead();
      const follower = await logOn("follower");
      const start = await commits();
      for (let position = 2; position <= 11; position++) {
        await leader.append({ position, payload: randomBytes(100) }, position - 1);
        await follower.poll();
        assert.equal(follower.tail(), position - 1);
      }
      assert.equal((await commits()) - start, 10);
      await follower.next();
      assert.deepEqual([follower.tail(), (await commits()) - start], [11, 11]);
    });

    it("servers that start concurrently create the tables once", async (t) => {
      const stores = await Promise.all([1, 2, 3, 4].map(() => open(t, "together")));
      assert.deepEqual(await stores[3].range(), { first: 1, last: 0 });
    });

    it("a scan for gaps finds a gap in a long log, and lets other requests run meanwhile", async (t) => {
      const store = await open(t, "gaps");
      const rows = Array.from({ length: 25_000 }, (_, index) => `(${index + 1}, 0, '')`);
      await pair.primary.query(`INSERT INTO holdfast.gaps_entry VALUES ${rows.join()}`);
      await pair.primary.query("COMMIT");
      const scan = store.hasGaps();
      assert.deepEqual(await Promise.race([scan, store.files.list()]), []);
      assert.equal(await scan, false);
      await pair.primary.query("DELETE FROM holdfast.gaps_entry WHERE position = 24999");
      await pair.primary.query("COMMIT");
      assert.equal(await store.hasGaps(), true);
    });

    it("competing entries that exceed the packet limit are not mixed, and trimming removes all of their parts", async (t) => {
      const stores = [await open(t, "large"), await open(t, "large")];
      const contents = stores.map(() => randomBytes(9_000_000));
      const outcomes = await Promise.all(stores.map((store, index) => store.put(1, contents[index])));
      assert.deepEqual(outcomes.toSorted(), ["refused", "stored"]);
      const [store] = stores;
      await store.put(2, contents[0]);
      await store.put(3, Buffer.from("small"));
      const read = await store.read(1);
      assert.deepEqual(
        read.map(({ position }) => position),
        [1, 2],
      );
      assert.ok(contents[outcomes.indexOf("stored")].equals(read[0].bytes));
      await store.trim(2);
      assert.equal(await count("large_entry_part"), 0);
    });

    it("a long log is trimmed completely", async (t) => {
      const store = await open(t, "long");
      const rows = Array.from({ length: 1_000 }, (_, index) => `(${index + 1}, 0, '')`);
      await pair.primary.query(`INSERT INTO holdfast.long_entry VALUES ${rows.join(", ")}`);
      await store.trim(990);
      assert.deepEqual(await store.range(), { first: 991, last: 1_000 });
    });

    it("a file whose parts another writer has removed is not completed", async (t) => {
      const [slow, fast] = [await open(t, "files"), await open(t, "files")];
      const bytes = randomBytes(3_000_000);
      const contents = async function* (interrupt?: () => Promise<void>) {
        yield bytes;
        await interrupt?.();
      };
      const interrupted = contents(() => fast.files.write("b", contents(), bytes.length));
      await assert.rejects(
        slow.files.write("b", interrupted, bytes.length),
        /removed while it was being written/,
      );
      assert.deepEqual(await slow.files.list(), ["b"]);
      assert.ok(bytes.equals(Buffer.concat(await Array.fromAsync(slow.files.read("b")))));
      await fast.files.write("c", contents(), bytes.length);
      await fast.files.remove("b");
      assert.equal(await count("files_file_part"), 2);
    });

    it("a file survives a failed attempt to replace it", async (t) => {
      const { files } = await open(t, "replace");
      const contents = async function* (text: string) {
        yield Buffer.from(text);
        if (text === "failing") throw new Error("The writer has failed");
      };
      const read = async () => Buffer.concat(await Array.fromAsync(files.read("a"))).toString();
      await files.write("a", contents("first"), 5);
      await assert.rejects(files.write("a", contents("failing"), 7));
      assert.equal(await read(), "first");
      await files.write("a", contents("second"), 6);
      assert.equal(await read(), "second");
    });

    it("the tables of another program are left alone", async (t) => {
      await pair.primary.query("CREATE TABLE holdfast.shop_file (name TEXT) ENGINE = InnoDB");
      await assert.rejects(open(t, "shop"), /names conflict .*\(shop_file\)/);
    });

    it("a user who cannot delete is rejected at startup", async (t) => {
      await pair.primary.query("CREATE USER writer@'%' IDENTIFIED BY 'secret'");
      await pair.primary.query("GRANT SELECT, INSERT, UPDATE, CREATE ON holdfast.* TO writer@'%'");
      await assert.rejects(
        open(t, "", pair.url().replace("//holdfast", "//writer")),
        /DELETE command denied/,
      );
    });

    it("a primary that waits for its replica only after the commit is rejected", async (t) => {
      await setting(t, `${pair.prefix}_wait_point`, "AFTER_COMMIT");
      await assert.rejects(open(t, "late"), /AFTER_SYNC/);
    });

    it("an administrator's session does not write to a primary that was set to read-only", async (t) => {
      await pair.primary.query("CREATE USER admin@'%' IDENTIFIED BY 'secret'");
      await pair.primary.query("GRANT ALL ON *.* TO admin@'%'");
      const store = await open(t, "", pair.url("prefix=demoted").replace("//holdfast", "//admin"));
      await store.put(1, Buffer.from("a"));
      await store.range();
      const follower = await open(t, "demoted");
      await follower.readUnconfirmed(1);
      await setting(t, "read_only", 1);
      await assert.rejects(store.put(2, Buffer.from("b")), /read-only/);
      await assert.rejects(store.range(), /read-only/);
      await assert.rejects(follower.readUnconfirmed(1), /read-only/);
      assert.equal(await count("demoted_entry"), 1);
    });

    it("several hosts require semi-synchronous replication, and one host only causes a warning", async (t) => {
      const single = `mysql://holdfast:secret@127.0.0.1:${pair.primary.port}/holdfast?prefix=single`;
      const [strict, lenient] = [await open(t, "strict"), await open(t, "", single)];
      assert.equal(lenient.caution, undefined);
      await setting(t, `${pair.prefix}_enabled`, 0);
      await assert.rejects(
        strict.put(1, Buffer.from("a")),
        /does not have semi-synchronous replication enabled/,
      );
      await assert.rejects(open(t, "", `${single}&replication=required`), /replication=optional/);
      assert.equal(await lenient.put(1, Buffer.from("a")), "stored");
      assert.match(lenient.caution, /without semi-synchronous replication/);
      await open(t, "", pair.url("prefix=strict&replication=optional"));
    });

    it("a server that does not sync each commit causes a warning", async (t) => {
      await setting(t, "sync_binlog", 0);
      assert.match((await open(t, "hasty")).caution, /^MySQL is running with sync_binlog = 0 instead of 1/);
    });

    it("append_timeout limits a write", async (t) => {
      const store = await openMysqlLogStore(pair.url("prefix=frozen&append_timeout=2&connect_timeout=60"));
      t.after(() => store.close());
      pair.primary.signal("SIGSTOP");
      t.after(() => pair.primary.signal("SIGCONT"));
      await assert.rejects(store.put(1, Buffer.from("a")), /timed out after 2000 ms/);
    });

    it("appends continue after the primary is killed and restarted", async (t) => {
      const log = await leading(await open(t, "killed"));
      t.after(() => log.close());
      await pair.primary.kill();
      const appended = log.append({ position: 2, payload: new Uint8Array(100) }, 1);
      await until(() => /ECONNREFUSED/.test(log.trouble ?? ""));
      await pair.restartPrimary();
      assert.deepEqual([await appended, log.trouble], ["ok", undefined]);
    });
  });
