import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { makeCertificate, TemporaryDirectory } from "@holdfast/testkit";

import { parseDatabaseLogin } from "./database-login.ts";

const target = { host: "db", port: 1, user: "ada" };
const parse = (query, provider) => parseDatabaseLogin(new URLSearchParams(query), 2, provider);

test("a password file is read each time, and the last password applies while the file is replaced", async () => {
  using folder = new TemporaryDirectory();
  const path = folder.file("password");
  const { readPassword } = parse({ "password-file": path });
  await assert.rejects(readPassword(target), { name: "LogUnavailableError", message: /ENOENT/ });
  writeFileSync(path, "\n");
  await assert.rejects(readPassword(target), /is empty/);
  for (const [text, password] of [
    ["one\n", "one"],
    ["\uFEFF 50%25 \r\n", " 50%25 "],
    ["two", "two"],
    ["", "two"],
  ]) {
    writeFileSync(path, text);
    assert.equal(await readPassword(target), password);
  }
  rmSync(path);
  assert.equal(await readPassword(target), "two");
});

test("a password function that throws, hangs or returns no string causes a temporary error", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  for (const [provider, message] of [
    [() => assert.fail("no token"), /no token$/],
    [() => ({ token: "secret" }), /must return a string$/],
    [() => new Promise(() => t.mock.timers.tick(10_000)), /timed out/],
  ])
    await assert.rejects(parse("password-file=unused", provider).readPassword(target), {
      name: "LogUnavailableError",
      message,
    });
});

test("the connection timeout has the unit of its spelling, and is always usable", () => {
  for (const query of ["connect_timeout=30", "connect-timeout=30", "connectTimeout=30000", "timeout=30s"])
    assert.equal(parse(query).timeoutMs, 30_000, query);
  for (const value of ["", "0", "1", "-1", "soon"])
    assert.equal(parse({ connect_timeout: value }).timeoutMs, 2_000, value);
  assert.equal(parse("connect_timeout=99999999999").timeoutMs, 2 ** 31 - 1);
});

test("a list of authorities with a truncated end is used, unless a complete one is known", () => {
  using folder = new TemporaryDirectory();
  const ca = folder.file("ca");
  const { readTlsFiles } = parseDatabaseLogin(new URLSearchParams(), 1, undefined, { ca });
  const read = (text: string): string => (writeFileSync(ca, text), readTlsFiles().ca.toString());
  const [first, second] = ["first", "second"].map((name) => makeCertificate({ names: [name] }).cert);
  const part = first.slice(0, 100);
  assert.throws(() => read(part), /incomplete/);
  for (const text of [first + part, second + part, first]) assert.equal(read(text), text);
  assert.equal(read(second + part), first);
});

test("an error of OpenSSL is reduced to its reason", () => {
  const error = Object.assign(new Error("409D:error:0A000415:SSL routines:rec_layer_s3.c:918\n"), {
    library: "SSL routines",
    reason: "ssl/tls alert certificate expired",
  });
  parse({}).annotateError(error);
  assert.equal(error.message, "The TLS connection failed: ssl/tls alert certificate expired");
});
