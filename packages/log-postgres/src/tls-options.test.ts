import assert from "node:assert/strict";
import { test } from "node:test";

import { parsePostgresUrl } from "./database-address.ts";

function checksOf(query: string): string {
  const { tls, urls } = parsePostgresUrl(`postgres://db/log?${query}`);
  assert.doesNotMatch(urls[0], /ssl/);
  if (tls === false) return "plain";
  if (tls.rejectUnauthorized === false) return "nothing";
  return tls.checkServerIdentity === undefined ? "name" : "authority";
}

test("every sslmode verifies the certificate, unless the URL explicitly selects less", () => {
  const libpq = "uselibpqcompat=true&sslmode=";
  for (const [checks, queries] of Object.entries({
    name: [
      ...["allow", "prefer", "require", "verify-ca", "verify-full", "unknown"].map(
        (mode) => `sslmode=${mode}`,
      ),
      "sslrootcert=ca",
      "sslcert=cert&sslkey=key&ssl=0",
      "sslmode=disable&sslmode=require",
      "sslmode=require&sslnegotiation=direct",
      `${libpq}verify-full`,
      `${libpq}require&sslrootcert=system`,
    ],
    authority: [`${libpq}require&sslrootcert=ca`, `${libpq}verify-ca&sslrootcert=ca`],
    nothing: ["sslmode=no-verify", "sslmode=no-verify&sslrootcert=ca", `${libpq}require`, `${libpq}prefer`],
    plain: ["sslmode=disable", "sslmode=disable&sslrootcert=ca", `${libpq}disable`],
  }))
    for (const query of queries) assert.equal(checksOf(query), checks, query);
  assert.throws(() => checksOf(`${libpq}verify-ca`), /requires sslrootcert/);
});

test("the driver receives the TLS options that Holdfast does not interpret", () => {
  assert.deepEqual(parsePostgresUrl("postgres://db/log?ssl=true"), {
    schema: "holdfast",
    urls: ["postgres://db/log?ssl=true"],
  });
  assert.equal(
    parsePostgresUrl("postgres://db/log?sslmode=require&sslnegotiation=direct").sslnegotiation,
    "direct",
  );
});
