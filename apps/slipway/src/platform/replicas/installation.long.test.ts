import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it, type TestContext } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { parseSlipwayMysqlUrl } from "../../database/mysql/address.ts";
import { AutocommitClient } from "../../database/mysql/autocommit-client.ts";
import { LeaderFence } from "../../database/mysql/leader-fence.ts";
import { MysqlSession } from "../../database/mysql/session.ts";
import { putRecord } from "../../database/named-records.ts";
import { openMysql } from "../database/open-database.ts";
import { assignToReplicas, openInstallation } from "./installation.ts";
import { openLeaderDatabase } from "./leader-database.ts";

const ignore = () => undefined;
const termOf = (installation: string, term: number) => ({
  installation,
  term,
  logId: "log",
  address: "",
  onDeposed: ignore,
  onWarning: ignore,
});

describe("the databases of replicas", { skip: lacksMariadb(), timeout: 600_000 }, () => {
  let server: MariadbServer;
  before(async () => void (server = await MariadbServer.start(new TemporaryDirectory().path)));
  after(() => server?.kill());

  const newAddress = async () => parseSlipwayMysqlUrl(await server.createDatabase(), "");
  const newConfig = async () => ({
    database: await newAddress(),
    sharedLog: await newAddress(),
    secretsKey: randomBytes(32),
  });
  const connect = async (test: TestContext, { database }) => {
    const session = new MysqlSession(database);
    test.after(() => session.drop());
    await session.begin();
    return session;
  };

  it("replicas that start together create one installation", async () => {
    const config = await newConfig();
    const [first, ...others] = await Promise.all([1, 2, 3, 4].map(() => openInstallation(config)));
    for (const other of others) assert.deepEqual(other, first);
  });

  it("rejects parts from another installation or another time", async () => {
    const [config, empty, other] = [await newConfig(), await newConfig(), await newConfig()];
    const { id } = await openInstallation(config);
    await openInstallation(other);
    await using log = new AutocommitClient(config.sharedLog);
    await (await openLeaderDatabase(config, log, termOf(id, 1))).database.close();
    const open = (changed = {}) => openInstallation({ ...config, ...changed });
    await assert.rejects(open({ secretsKey: other.secretsKey }), /is not the key/);
    await assert.rejects(open({ database: empty.database }), /The database is empty/);
    await assert.rejects(
      open({ database: config.sharedLog, sharedLog: config.database }),
      /contains other data/,
    );
    for (const { sharedLog } of [empty, other])
      await assert.rejects(open({ sharedLog }), /empty or belongs to another/);
    const setCount = (value: string) => log.run(`update slipway_installation set changes = ${value}`);
    await setCount("changes + 1");
    await assert.rejects(open(), /The database is older/);
    await setCount("changes - 2"); // A crash between a commit and its record.
    await open();
    await setCount("changes - 1");
    await assert.rejects(open(), /The shared log is older/);
    await setCount("null");
    await open();
  });

  it("leaves the log untouched until a data directory has handed its database over", async () => {
    const config = await newConfig();
    const options = { address: config.database, owner: { id: "one", place: "there", mayClaim: true } };
    await (await openMysql(options)).close();
    await assert.rejects(openInstallation(config), {
      code: "database_away",
      message: /data directory there/,
    });
    await using log = new AutocommitClient(config.sharedLog);
    assert.deepEqual(await log.tables(), []);
    for (const salt of ["first", "repeated"])
      await assignToReplicas(config, options.owner, { key: config.secretsKey, salt });
    assert.equal((await openInstallation(config)).salt, "first");
    await assert.rejects(openMysql(options), /belongs to a replicated installation/);
  });

  it("a takeover rolls back a predecessor that froze just before its commit", async (test) => {
    const config = await newConfig();
    const { id } = await openInstallation(config);
    const [former, next] = [new LeaderFence(termOf(id, 1)), new LeaderFence(termOf(id, 2))];
    const frozen = await connect(test, config);
    await former.lock(frozen);
    for (const text of ["begin", "update slipway_owner set changes = 1"]) await frozen.run(text);
    assert.equal((await next.lock(await connect(test, config))).changes, 0);
    assert.ok(next.epoch > former.epoch);
    await assert.rejects(frozen.run("commit"));
  });

  it("a leader that freezes at any statement of its takeover cannot evict its successor", async (test) => {
    const config = await newConfig();
    const { id } = await openInstallation(config);
    for (let at = 0, hasFrozen = true; hasFrozen; at++) {
      const [slow, session] = [await connect(test, config), await connect(test, config)];
      const next = new LeaderFence(termOf(id, 2 * at + 2));
      const run = slow.run.bind(slow);
      let statements = 0;
      slow.run = async (...args) => {
        if (statements++ === at) await next.lock(session);
        return run(...args);
      };
      const [outcome] = await Promise.allSettled([new LeaderFence(termOf(id, 2 * at + 1)).lock(slow)]);
      hasFrozen = statements > at;
      assert.equal(outcome.status, hasFrozen ? "rejected" : "fulfilled");
      if (hasFrozen)
        assert.equal((await session.row("select epoch from slipway_owner"))["epoch"], next.epoch);
    }
  });

  it("a commit requires the epoch, even on a session that has survived the takeover", async () => {
    const config = await newConfig();
    const { id } = await openInstallation(config);
    const owner = { id, place: "", mayClaim: false };
    await using database = await openMysql({
      address: config.database,
      owner,
      fence: new LeaderFence(termOf(id, 1)),
    });
    await using other = new AutocommitClient(config.database);
    await other.run("update slipway_owner set epoch = epoch + 1");
    await assert.rejects(database.change((change) => putRecord(change, "late", 1)));
    assert.equal(await other.onlyRow("named_record"), undefined);
  });
});
