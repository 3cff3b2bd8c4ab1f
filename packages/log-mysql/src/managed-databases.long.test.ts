/** Tests the restrictions that managed databases commonly have. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { after, before, describe, it } from "node:test";

import { makeCertificate, TemporaryDirectory } from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { openMysqlLogStore } from "./mysql-entry-store.ts";
import { mysqlCreateTableStatements, logTableNames } from "./tables.ts";

async function append(...where: Parameters<typeof openMysqlLogStore>): Promise<string | undefined> {
  const store = await openMysqlLogStore(...where);
  try {
    assert.equal(await store.put((await store.range()).last + 1, Buffer.from("a")), "stored");
    return store.caution;
  } finally {
    await store.close();
  }
}

describe("with a restricted database", { skip: lacksMariadb() }, () => {
  const folder = new TemporaryDirectory();
  const authority = makeCertificate({ names: ["authority"] });
  const save = (name: string, { cert, key } = makeCertificate({ names: [name], issuer: authority })) => {
    const paths = { cert: folder.file(`${name}.crt`), key: folder.file(`${name}.key`) };
    writeFileSync(paths.cert, cert);
    writeFileSync(paths.key, key);
    return paths;
  };
  const ca = save("ca", authority).cert;
  let server: MariadbServer;
  before(async () => {
    const { cert, key } = save("instance");
    server = await MariadbServer.start(folder.file("writer"), [
      `--ssl-ca=${ca}`,
      `--ssl-cert=${cert}`,
      `--ssl-key=${key}`,
    ]);
  });
  after(async () => {
    await server.kill();
    folder[Symbol.dispose]();
  });

  it("a certificate without the host name is verified against its authority", async () => {
    const url = await server.createDatabase();
    const other = save("other", makeCertificate({ names: ["other"] })).cert;
    await append(`${url}?ssl-mode=VERIFY_CA&ssl-ca=${ca}`);
    await assert.rejects(append(`${url}?ca=${ca}`), /altnames/);
    await assert.rejects(append(`${url}?tls=verify-ca&ca=${other}`), /certificate/);
    assert.match(await append(`${url}?tls=unverified&ca=${other}`), /use tls=verify-ca/);
  });

  it("a proxy that identifies itself as ProxySQL is rejected for a new log, and reported for an existing one", async () => {
    const [probe, replacement] = ["@@version_comment limit 1", "'(ProxySQL)'      limit 1"];
    await using proxy = createServer((client) => {
      const upstream = connect(server.port, "127.0.0.1").on("error", () => client.destroy());
      upstream.pipe(client);
      client.on("data", (bytes) =>
        upstream.write(bytes.toString("latin1").replace(probe, replacement), "latin1"),
      );
      for (const event of ["error", "close"]) client.on(event, () => upstream.destroy());
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    const url = await server.createDatabase();
    const proxied = url.replace(`:${server.port}/`, `:${proxy.address().port}/`);
    await assert.rejects(append(proxied), { name: "LogSetupError", message: /ProxySQL/ });
    await append(url);
    assert.match(await append(proxied), /ProxySQL/);
  });

  it("a user can log in with a client certificate", async () => {
    const url = `${await server.createDatabase("secret", "mutual")}?tls=verify-ca&ca=${ca}`;
    await server.query("ALTER USER mutual@'127.0.0.1' REQUIRE X509");
    await assert.rejects(append(url), { code: "ER_ACCESS_DENIED_ERROR" });
    const { cert, key } = save("client");
    await append(`${url}&cert=${cert}&key=${key}`);
  });

  it("tables can be created in advance, and count as a partition's log only once they are used", async () => {
    const url = await server.createDatabase("secret", "locked");
    await server.query("REVOKE CREATE, ALTER, INDEX, REFERENCES ON locked.* FROM locked@'127.0.0.1'");
    await assert.rejects(append(url), { name: "LogSetupError", hint: /mysql-schema\.md/ });
    for (const prefix of ["holdfast", "holdfast_p0"])
      for (const [table, statement] of mysqlCreateTableStatements(logTableNames(prefix)))
        await server.query(statement.replace(table, `locked.${table}`));
    const found: string[][] = [];
    await append(url, "", (suffixes) => found.push(suffixes.toSorted()));
    await (await openMysqlLogStore(url, "_p0")).close();
    await append(url, "", (suffixes) => found.push(suffixes.toSorted()));
    assert.deepEqual(found, [[""], ["", "_p0"]]);
  });

  it("a host with innodb_read_only is skipped", async () => {
    const url = `${await server.createDatabase()}?replication=optional`;
    await append(url);
    await using reader = await MariadbServer.define(folder.file("reader"), ["--innodb-read-only"], {});
    // A read-only server cannot recover from a crash.
    await server.kill("SIGTERM");
    cpSync(server.data, reader.data, { recursive: true });
    await Promise.all([server.restart(), reader.restart()]);
    await append(url.replace("@", `@127.0.0.1:${reader.port},`));
    await assert.rejects(append(url.replace(`:${server.port}`, `:${reader.port}`)), {
      name: "LogUnavailableError",
    });
  });
});
