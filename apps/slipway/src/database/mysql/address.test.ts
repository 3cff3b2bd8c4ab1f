import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { parseSlipwayMysqlUrl, formatMysqlAddress, toSharedLogUrl } from "./address.ts";

const read = (text, folder = "/") => parseSlipwayMysqlUrl(text, folder);

it("accepts a literal or percent-encoded password", () => {
  for (const password of ["p@ss:w/rd?x=1#&", "100%", "a b\\'\"ü", "@db/other"]) {
    for (const written of [password, encodeURIComponent(password)]) {
      const address = read(`mysql://ada:${written}@db.example/rows?tls=unverified`);
      assert.equal(address.password, password);
      assert.equal(formatMysqlAddress(address), "mysql://ada@db.example:3306/rows");
    }
  }
});

it("reads a password from a file", () => {
  const folder = new TemporaryDirectory();
  writeFileSync(folder.file("secret"), "50%25 \n");
  assert.equal(read("mariadb://ada@[::1]:1/rows?password-file=secret", folder.path).password, "50%25 ");
});

it("verifies TLS unless the server is on this machine", () => {
  const hosts = ["localhost", "127.0.0.1", "[::1]", "db.example", "127.0.0.1.example"];
  assert.deepEqual(
    hosts.map((host) => read(`mysql://ada@${host}/rows`).tls),
    ["off", "off", "off", "verified", "verified"],
  );
});

it("accepts the options of other clients, and passes their meaning to the engine", () => {
  const folder = new TemporaryDirectory();
  writeFileSync(folder.file("ca.pem"), "-----BEGIN CERTIFICATE-----");
  for (const [options, expected] of [
    ["ssl-mode=VERIFY_IDENTITY", { tls: "verified" }],
    ["tls=true&parseTime=true&charset=utf8mb4", { tls: "verified" }],
    ["sslmode=required", { tls: "unverified" }],
    ["ssl-mode=VERIFY_CA&ssl-ca=ca.pem", { tls: "verify-ca", caFile: folder.file("ca.pem") }],
    ["connectTimeout=2500&socketPath=s", { tls: "off", connectTimeoutS: 2.5, socket: folder.file("s") }],
  ] as const) {
    const address = read(`mysql://ada@localhost/my.rows?${options}`, folder.path);
    assert.partialDeepStrictEqual(address, { ...expected, database: "my.rows" });
    assert.deepEqual(read(toSharedLogUrl(address)), address);
  }
  assert.match(read("mysql://ada@db/rows?tls=unverified&ca=missing").warning ?? "", /ca option is ignored/);
});

it("warns that a certificate authority does not enable TLS that is turned off", () => {
  for (const options of ["tls=off&ca=ca.pem", "ssl-mode=DISABLED&ssl-ca=ca.pem"])
    assert.match(read(`mysql://ada@db/rows?${options}`).warning ?? "", /not encrypted/);
  assert.equal(read("mysql://ada@db/rows?tls=off").warning, undefined);
});

it("keeps the meaning of the URLs that release 0.6.0 accepted", () => {
  assert.partialDeepStrictEqual(read("mysql://ada:a\tb@LOCALHOST/rows?connect_timeout=9&connect_timeout=1"), {
    password: "a\tb",
    tls: "off",
    connectTimeoutS: 1,
  });
  assert.equal(read("mysql://ada@db/rows?tls=verified&tls=off").tls, "verified");
});

it("rejects an invalid URL without quoting it", () => {
  const wrong = [
    "hush",
    "postgres://a:hush@db/x",
    "mysql://a:hush@db",
    "mysql://a:hush@db:70000/x",
    "mysql://a:hush/x",
    "mysql://a:hush@one,two/x",
  ];
  const options = [
    "pass=hush",
    "tls=hush",
    "ca=hush",
    "password-file=hush",
    "socket=",
    "ssl-mode=DISABLED&ssl-mode=VERIFY_IDENTITY",
    "cert=hush&key=hush",
    "allowPublicKeyRetrieval=hush",
  ];
  for (const text of [...wrong, ...options.map((option) => `mysql://a:hush@db/x?${option}`)])
    assert.throws(
      () => read(text),
      ({ message }) => /^(has|must) /.test(message) && !message.includes("hush"),
      text,
    );
});
