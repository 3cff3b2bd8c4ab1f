// Runs a real Slipway with the settings that a hosted installation uses.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { apiUrl, fetchPage, startLive, TestData } from "../testing/slipway-process.ts";

const TOKEN = "first-token-".repeat(3);

const statusOf = async (port, host) => (await fetchPage(port, host)).status;

test("Slipway takes its token and key from files, and its base domain can change", async () => {
  await using data = new TestData();
  using secrets = new TemporaryDirectory();
  writeFileSync(secrets.file("token"), `${TOKEN}\n`);
  writeFileSync(secrets.file("key"), "ab".repeat(32));
  const access = ["--api-host=127.0.0.1", `--first-token-file=${secrets.file("token")}`];
  const flags = [...access, `--secrets-key-file=${secrets.file("key")}`, "--public-scheme=https"];
  const call = (path) => fetch(apiUrl(data) + path, { headers: { authorization: `Bearer ${TOKEN}` } });

  const first = await startLive(data, ...flags, "--base-domain=old.example");
  assert.match(first.slipway.output, /https:\/\/sample-app\.old\.example\s/);
  assert.doesNotMatch(first.slipway.output, /sample-app\.localhost|shown only once|first-token-first/);
  assert.equal(await statusOf(first.port, "sample-app.old.example"), 200);
  assert.match(await (await call("/metrics")).text(), /^slipway_instances_healthy\{region="fra"\} 1$/m);
  await first.slipway.kill();

  const keyless = data.start("serve", ...access);
  assert.equal(await keyless.exited, 1);
  assert.match(keyless.output, /Supply the key with --secrets-key-file\.\s*$/);

  writeFileSync(secrets.file("token"), "another-token-".repeat(3));
  const second = data.start("serve", ...flags, "--base-domain=new.example");
  const [, port] = await second.says(/traffic on port (\d+)/);
  await second.says(/https:\/\/sample-app\.new\.example\s/);
  assert.match(second.output, /--first-token-file is not valid/);
  assert.equal((await call("/v1/projects")).status, 200);
  assert.equal(await statusOf(port, "sample-app.new.example"), 200);
  assert.equal(await statusOf(port, "sample-app.old.example"), 404);
});
