/** Tests what operators see when the replication of a shared log in MariaDB changes. */

import assert from "node:assert/strict";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { EngineProcess, holdfast, TemporaryDirectory, until } from "@holdfast/testkit";
import { lacksMysql, MysqlPair } from "@holdfast/testkit/mysql-pair";

describe("with a shared log in MariaDB", { skip: lacksMysql("MariaDB") }, () => {
  const folder = new TemporaryDirectory();
  let pair: MysqlPair;
  before(async () => void (pair = await MysqlPair.start("MariaDB")));
  after(async () => {
    await pair[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  });

  it("a copy that the database interrupts fails as unreachable, and never leaves two usable locations", async () => {
    const data = folder.file("alone");
    await (await EngineProcess.start({ data })).stop();
    const url = pair.url("prefix=copy");
    await holdfast(["log", "copy", url, folder.file("creates the tables")]);
    const copy = () => holdfast(["log", "copy", data, url, "--json"]);
    // The statement that completes the checkpoint deletes its old row, so its outcome is unknown to the command.
    for (const statement of ["INSERT", "DELETE"]) {
      await pair.primary.query(
        `CREATE TRIGGER holdfast.interrupt BEFORE ${statement} ON holdfast.copy_file FOR EACH ROW KILL CONNECTION CONNECTION_ID()`,
      );
      const { stdout, stderr } = await copy();
      assert.match(stdout + stderr, /log-unreachable/);
      assert.equal(existsSync(join(data, "moved")), statement === "DELETE");
      await pair.primary.query("DROP TRIGGER holdfast.interrupt");
    }
    rmSync(join(data, "moved"));
    assert.equal((await holdfast(["log", "copy", data, url, "--force"])).code, 2);
    assert.equal((await copy()).code, 0);

    await (await EngineProcess.start({ data: folder.file("first"), settings: { "log.url": url } })).stop();
    await pair.primary.query(
      "CREATE TRIGGER holdfast.interrupt BEFORE INSERT ON holdfast.copy_entry FOR EACH ROW KILL CONNECTION CONNECTION_ID()",
    );
    const back = folder.file("back");
    assert.notEqual((await holdfast(["log", "copy", url, back])).code, 0);
    assert.ok(existsSync(join(back, "moved")));
    await pair.primary.query("DROP TRIGGER holdfast.interrupt");
    assert.equal((await holdfast(["log", "copy", url, back])).code, 0);
    assert.ok(!existsSync(join(back, "moved")));

    // These are the files of a copy that was interrupted after it had claimed a position.
    const [{ last }] = await pair.primary.query("SELECT MAX(position) AS last FROM holdfast.copy_entry");
    rmSync(join(back, "log"), { recursive: true });
    for (const [position, code] of [
      [last - 2, 4],
      [last, 0],
    ]) {
      writeFileSync(join(back, "copying"), String(position));
      assert.equal((await holdfast(["log", "copy", url, back])).code, code);
    }
  });

  it("an unsuitable database setting is reported with its own hint", async (t) => {
    t.after(() => pair.primary.query("SET GLOBAL binlog_format = MIXED"));
    await pair.primary.query("SET GLOBAL binlog_format = STATEMENT");
    const { stderr } = await holdfast(["log", "copy", pair.url(), folder.file("unused")]);
    assert.match(stderr, /Set binlog_format = ROW/);
  });

  it("a running server warns when semi-synchronous replication is disabled", async () => {
    const settings = { "log.url": pair.url("replication=optional") };
    await using server = await EngineProcess.start({ data: folder.file("member"), settings });
    assert.doesNotMatch(server.output, /semi-synchronous/);
    await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = OFF`);
    try {
      await until(() => server.output.includes("running without semi-synchronous replication"));
    } finally {
      await pair.primary.query(`SET GLOBAL ${pair.prefix}_enabled = ON`);
    }
  });
});
