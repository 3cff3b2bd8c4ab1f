import assert from "node:assert/strict";
import { test } from "node:test";

import type { HoldfastError } from "@holdfast/protocol";

import { hintOn, openEntries } from "./shared-log-system.ts";

test("a rejection by the log's backend comes with a suggested fix", () => {
  for (const [error, hint] of [
    [{ code: "42501", message: "keine Berechtigung" }, /GRANT CREATE/],
    [{ code: "ER_DBACCESS_DENIED_ERROR" }, /GRANT SELECT/],
    [{ code: "HANDSHAKE_SSL_ERROR" }, /tls=verify-ca/],
    [{ cause: { code: "SELF_SIGNED_CERT_IN_CHAIN" } }, /sslrootcert=FILE/],
    [{ code: "ERR_TLS_CERT_ALTNAME_INVALID" }, /must match the server's certificate/],
    [{ code: "28P01", message: 'password authentication failed for user "certificates"' }, /the password/],
  ] as const)
    assert.match(hintOn(error), hint);
});

test("an address with an unknown scheme is rejected without being shown", async () => {
  for (const address of ["me:secret@db/holdfast", "redis://me:secret@db/holdfast", "./data"])
    await assert.rejects(
      openEntries(address),
      ({ message }: HoldfastError) => message === "log.url must start with postgres://, mysql:// or nats://",
    );
});
