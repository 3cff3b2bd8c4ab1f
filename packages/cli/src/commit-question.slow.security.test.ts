/** Follows a question about lost commits after a real restore, and checks that its payloads reach only operators. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { serve, transaction, workflow } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { backUp, open, restoreInto } from "../../server/src/behavior/transactions/testing/restored-engine.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const PAYLOAD = /card-of-ada|card-of-bob|receipt-1/;

test("an operator compares and answers, and nothing else shows the payloads", async (t) => {
  await using stack = new AsyncDisposableStack();
  const db = stack.use(new DatabaseSync(":memory:"));
  let commits = 0;
  const order = workflow("order", async (ctx) => [
    await transaction(ctx, db, "book", () => `receipt-${++commits}`),
    await transaction(ctx, db, "fee", () => `receipt-${++commits}`),
  ]);
  const original = await open(t, undefined, [order], { settings: { restoreWindowMs: 86_400_000 } });
  const backup = await backUp(original);
  await original.call(order, "a", "card-of-ada");
  await original.close();

  const data = stack.use(new TemporaryDirectory()).path;
  await restoreInto(data, backup);
  const environment = {
    HOLDFAST_ADMIN_TOKEN: "admin",
    HOLDFAST_ADMIN_TOKENS: `vera:viewer=${hash("sha256", "viewer")}`,
  };
  const settings = { "backup.restoreWindow": "1d" };
  const server = stack.use(await EngineProcess.start({ data, settings, environment }));
  const handlerLog = [];
  const endpoint = await serve({ services: [order], port: 0, log: (entry) => handlerLog.push(entry) });
  stack.defer(() => endpoint.close());
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl, adminToken: "admin" });
  const { invocations } = client.admin;
  const cli = (token: string, ...args: string[]) =>
    runInProcess(args, { variables: { HOLDFAST_ADMIN_URL: server.adminUrl, HOLDFAST_TOKEN: token } });
  const output = async (token: string, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await cli(token, ...args);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  await client.admin.deployments.register({ url: endpoint.url });
  const run = await client.send(order, "a", "card-of-bob");
  const id = run.invocationId;
  const nextQuestion = (step: string) =>
    until(async () => {
      const detail = await invocations.get(id);
      return detail.commitQuestion?.step === `order/run/${step}` && detail;
    });
  await nextQuestion("book");

  const description = await output("admin", "invocations", "describe", id);
  assert.match(description, /Waiting transaction.*card-of-bob.*Lost commit.*card-of-ada.*receipt-1/s);
  assert.doesNotMatch(description, /\bresume\b/i);
  const commands = description.match(/(?<=holdfast )invocations resolve-commit .*/g);
  assert.deepEqual(
    commands.slice(2).map((line) => line.split(" ").at(-1)),
    ["new", "all-new"],
  );

  const incident = await until(
    async () => JSON.stringify(await client.admin.incidents()).match(/.*Compare the transaction.*/)?.[0],
  );
  assert.doesNotMatch(incident, /\bresume\b/i);
  assert.match(server.output, /paused\. Answer its question with resolve-commit/);
  const viewed = await output("viewer", "invocations", "describe", id);
  assert.match(viewed, /Lost commit.*requires the operator role/s);
  const visible = [viewed, incident, await output("viewer", "invocations", "describe", id, "--json")];
  visible.push(await output("viewer", "invocations", "list", "--json"));
  for (const view of ["sys_invocation", "sys_journal", "sys_retained_data"])
    visible.push(await output("viewer", "sql", `SELECT * FROM ${view}`, "--json"));

  assert.match((await cli("viewer", "repair", id, "--dry-run")).stderr, /operator/);
  const repair = await cli("admin", "repair", "--since", "2020-01-01T00:00:00Z", "--yes");
  assert.deepEqual([repair.code, /Needs you.*resolve-commit/s.test(repair.stdout)], [1, true]);

  const reuseFirst = commands[0].split(" ");
  assert.notEqual((await cli("viewer", ...reuseFirst)).code, 0);
  await output("admin", ...reuseFirst);
  const { attempt } = await nextQuestion("fee");
  assert.match((await cli("admin", ...commands[2].split(" "))).stderr, /is from attempt 2, not 1/);
  await invocations.resolveCommit(id, { answer: "new", attempt });
  assert.deepEqual(await run.attach(), ["receipt-1", "receipt-3"]);

  const audit = JSON.stringify(await client.admin.audit({ contains: id }));
  assert.match(audit, /resolve-commit/);
  for (const text of [...visible, audit, server.output, JSON.stringify(handlerLog)])
    assert.doesNotMatch(text, PAYLOAD);
});
