import assert from "node:assert/strict";
import { test } from "node:test";

import { mysqlTlsPaths } from "@holdfast/primitives/mysql-url";

import { parseMysqlUrl } from "./address.ts";

const [ca, cert, key] = ["ca.pem", "cert.pem", "key.pem"];
const tlsOf = (query: string, host = "localhost") =>
  parseMysqlUrl(`mysql://me@${host}/log?${query}`).servers[0].ssl;

test("each spelling of a TLS mode selects the same checks on every host", () => {
  const spellings = {
    name: [
      "tls=verified",
      "tls=true",
      "ssl-mode=VERIFY_IDENTITY",
      "sslmode=verify-full",
      "sslaccept=strict",
      'ssl={"rejectUnauthorized": true}',
      "ssl={}",
      "useSSL=true&parseTime=True&charset=utf8mb4",
      `ca=${ca}`,
    ],
    authority: [
      `tls=verify-ca&ca=${ca}`,
      `ssl=true&sslMode=VERIFY_CA&ssl_ca=${ca}`,
      `sslmode=require&sslrootcert=${ca}`,
    ],
    nothing: [
      "tls=unverified",
      `tls=unverified&ca=${ca}`,
      "tls=skip-verify",
      "tls=preferred",
      "ssl-mode=REQUIRED",
      "sslaccept=accept_invalid_certs",
      'ssl={"rejectUnauthorized":false}',
    ],
    plain: ["tls=off", "tls=false", "ssl-mode=DISABLED", "sslmode=disable"],
  };
  const checks = { name: [true, true], authority: [true, false], nothing: [false, false], plain: undefined };
  for (const [mode, queries] of Object.entries(spellings))
    for (const query of queries)
      for (const tls of [tlsOf(query), tlsOf(query, "db.invalid")])
        assert.deepEqual(tls && [tls.rejectUnauthorized, tls.verifyIdentity], checks[mode], query);
});

test("sslcert is the client's certificate with a key, and the authority's without one", () => {
  const filesOf = (query: string) => mysqlTlsPaths(new URLSearchParams(query));
  assert.deepEqual(filesOf(`sslcert=${cert}&sslkey=${key}`), { cert, key });
  assert.deepEqual(filesOf(`sslcert=${ca}&sslaccept=strict`), { ca });
});

test("TLS options that cannot take effect are rejected", () => {
  for (const [query, problem] of [
    ["tls=true&sslmode=disable", /contradict/],
    ["tls=skip-verify&sslaccept=strict", /contradict/],
    ["tls=verify-ca", /requires ca=FILE/],
    ['ssl={"minVersion":"TLSv1.3"}', /mode is unknown/],
    ["sslidentity=client.p12", /supported options/],
    [`cert=${cert}`, /both cert=FILE and key=FILE/],
    [`key=${key}`, /both cert=FILE and key=FILE/],
    [`ca=${ca}&ssl-ca=${cert}`, /more than once/],
    [`tls=off&cert=${cert}&key=${key}`, /cannot be used with tls=off/],
  ] as const)
    assert.throws(() => tlsOf(query), problem, query);
});

test("an empty path is rejected if its file is needed", () => {
  assert.throws(() => tlsOf("ca="), /the option "ca" is empty/);
  assert.throws(() => tlsOf(`cert=${cert}&key=`), /the option "key" is empty/);
  assert.equal(tlsOf("tls=off&ca="), undefined);
  assert.equal(tlsOf("tls=unverified&ca=").rejectUnauthorized, false);
});
