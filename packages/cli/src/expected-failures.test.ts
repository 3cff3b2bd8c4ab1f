import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { TemporaryDirectory } from "@holdfast/testkit";

import { runInProcess } from "./testing/run-in-process.ts";

test("a mark is added, listed, audited and deleted", async () => {
  using directory = new TemporaryDirectory();
  const services = [service("billing", { charge: async () => {} })];
  await using engine = await Holdfast.open({
    dir: directory.path,
    services,
    onWarning: () => {},
    console: { port: 0 },
  });
  const holdfast = (line: string) =>
    runInProcess([...line.split(" "), "--admin-url", engine.consoleUrl], { now: Date.now });

  const added = await holdfast(
    "expected-failures add billing/charge --step pay --code 402 --because business",
  );
  const [, id] = /^Marked as expected \((exp_\w+)\): billing\/charge, code 402 in pay$/m.exec(added.stdout);
  assert.match(
    (await holdfast("expected-failures list")).stdout,
    new RegExp(`^${id} +billing/charge +pay +402 `, "m"),
  );
  assert.match(
    (await holdfast("audit")).stdout,
    /marked as expected a failure of +billing\/charge.*business/,
  );
  assert.match((await holdfast("expected-failures add billing --code 402")).stderr, /SERVICE\/HANDLER/);
  assert.match((await holdfast("expected-failures add billing/charge")).stderr, /--code is required/);

  assert.equal((await holdfast(`expected-failures delete ${id}`)).code, 0);
  assert.equal((await holdfast("expected-failures list --json")).stdout, "[]\n");
  assert.match((await holdfast(`expected-failures delete ${id}`)).stderr, /No expected failure has this ID/);
});
