import assert from "node:assert/strict";
import { test } from "node:test";

import type { HoldfastError } from "@holdfast/protocol";

import { hintOn, openEntries } from "./shared-log-system.ts";

test("a rejection by the log's backend comes with a suggested fix", () => {
  for (const [reason, hint] of [
    ["permission denied for database holdfast", /GRANT CREATE/],
    ["self-signed certificate in certificate chain", /sslrootcert=FILE/],
    ["Hostname/IP does not match certificate's altnames", /must match the server's certificate/],
    ['password authentication failed for user "holdfast"', /the password/],
  ] as const)
    assert.match(hintOn(reason), hint, reason);
});

test("an address with an unknown scheme is rejected without being shown", async () => {
  for (const address of ["me:secret@db/holdfast", "redis://me:secret@db/holdfast", "./data"])
    await assert.rejects(
      openEntries(address),
      ({ message }: HoldfastError) => message === "log.url must start with postgres://, mysql:// or nats://",
    );
});
