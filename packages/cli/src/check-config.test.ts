import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { runInProcess } from "./testing/run-in-process.ts";

async function check(settings: object, words: string[] = [], variables = {}) {
  using directory = new TemporaryDirectory();
  const file = join(directory.path, "holdfast.json");
  writeFileSync(file, JSON.stringify({ data: join(directory.path, "data"), ...settings }));
  const result = await runInProcess(["config", "--config", file, ...words], { variables });
  assert.deepEqual(readdirSync(directory.path), ["holdfast.json"]);
  return result;
}

test("config --config lists the settings of a file and the environment, without a server", async () => {
  const settings = { admin: { token: "hunter2" }, "retention.journal": 5 };
  const { code, stdout, stderr } = await check(settings, ["--changed"], { HOLDFAST_INGRESS_PORT: "1234" });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^admin\.token +\(secret\) +file/m);
  assert.match(stdout, /^ingress\.port +1,?234 +environment/m);
  assert.doesNotMatch(stdout, /hunter2|default  /);
  assert.match(stderr, /Warning: .*retention\.journal/);
});

test("config --config rejects settings that would fail a start", async () => {
  for (const [key, value] of Object.entries({
    "ingress.prot": 1,
    "ingress.port": "many",
    "admin.host": "0.0.0.0",
    "admin.tokens": "ada",
    "admin.tls.keyFile": "key.pem",
    "ingress.storedHeaders": "cookie",
    "deployments.deniedNetworks": "10.0.0.0/99",
    "tracing.endpoint": "ftp://localhost",
    "kafka.clusters": "?",
  })) {
    const { code, stdout, stderr } = await check({ [key]: value });
    assert.ok(code !== 0 && stdout === "" && stderr.includes(key), `${key}: ${code} ${stderr}`);
  }
});

test("the hint for an invalid file names the command that checks it", async () => {
  assert.match((await check({ "ingress.port": "many" })).stderr, /holdfast config --config FILE/);
});

test("config --config needs a file, and no server address", async () => {
  assert.equal((await runInProcess(["config", "--config", ""])).code, 2);
  assert.match((await check({}, ["--admin-url", "unused"])).stderr, /cannot be combined with --admin-url/);
});
