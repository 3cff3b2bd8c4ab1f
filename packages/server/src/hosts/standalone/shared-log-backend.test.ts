import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import type { HoldfastError } from "@holdfast/protocol";
import { PgBouncer, pgBouncerProgram } from "@holdfast/testkit";

import {
  backendErrorHint,
  isLogBackendUnreachable,
  LogUnreachableError,
  openSharedLog,
} from "./shared-log-backend.ts";

test("a rejection by the log's backend comes with a suggested fix", () => {
  for (const [error, hint] of [
    [{ code: "42501", message: "keine Berechtigung" }, /GRANT CREATE/],
    [{ code: "ER_DBACCESS_DENIED_ERROR" }, /GRANT SELECT/],
    [{ code: "ERR_SSL_SSL/TLS_ALERT_CERTIFICATE_EXPIRED" }, /rejected the client certificate/],
    [{ cause: { code: "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA" } }, /rejected the client certificate/],
    [{ code: "HANDSHAKE_SSL_ERROR" }, /tls=verify-ca/],
    [{ cause: { code: "SELF_SIGNED_CERT_IN_CHAIN" } }, /sslrootcert=FILE/],
    [{ code: "ERR_TLS_CERT_ALTNAME_INVALID" }, /must match the server's certificate/],
    [{ code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" }, /sslmode=require also verifies/],
    [
      { code: "28000", message: 'no pg_hba.conf entry for host "10.0.0.1", no encryption' },
      /sslmode=verify-full/,
    ],
    [{ code: "08P01", message: "SSL required" }, /sslmode=verify-full/],
    [{ message: "The server does not support SSL connections" }, /sslmode=disable/],
    [{ code: "28P01", message: 'password authentication failed for user "certificates"' }, /the password/],
  ] as const)
    assert.match(backendErrorHint(error), hint);
});

test("an address with an unknown scheme is rejected without being shown", async () => {
  for (const address of ["me:secret@db/holdfast", "redis://me:secret@db/holdfast", "./data"])
    await assert.rejects(
      openSharedLog(address),
      ({ message }: HoldfastError) => message === "log.url must start with postgres://, mysql:// or nats://",
    );
});

test("the words in an error do not make a backend unreachable", async () => {
  assert.equal(
    isLogBackendUnreachable({ code: "3D000", message: 'database "standby" does not exist' }),
    false,
  );
  assert.equal(isLogBackendUnreachable({ name: "ConnectionError", cause: { code: "ENOENT" } }), false);
  assert.equal(isLogBackendUnreachable({ code: "55P03", message: "Zeitüberschreitung" }), true);
});

test("a backend that closes, ignores or rejects connections is unreachable", async (t) => {
  const check = async (scheme: string, fault: string): Promise<void> => {
    const server = createServer((socket) => {
      t.after(() => socket.destroy());
      socket.on("error", () => {}).resume();
      if (fault === "closes") socket.end();
    }).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");
    const address = `${scheme}://user:password@127.0.0.1:${server.address().port}/log`;
    if (fault === "rejects") server.close();
    await assert.rejects(openSharedLog(address), LogUnreachableError, `${scheme} ${fault}`);
  };
  await Promise.all(
    ["postgres", "mysql", "nats"].flatMap((scheme) =>
      ["closes", "ignores", "rejects"].map((fault) => check(scheme, fault)),
    ),
  );
});

test(
  "a wrong password for PgBouncer is a configuration error",
  { skip: pgBouncerProgram() === undefined && "apt-get install pgbouncer" },
  async (t) => {
    const database = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
    t.after(() => database.close());
    await once(database, "listening");
    const pooler = await PgBouncer.start(database.address().port, 1, "correct");
    t.after(() => pooler.stop());
    await assert.rejects(openSharedLog(pooler.url("postgres://postgres:wrong@127.0.0.1/log")), {
      code: "config-invalid",
      hint: /password/,
    });
  },
);
