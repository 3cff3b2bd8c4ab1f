import assert from "node:assert/strict";
import { linkSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "./holdfast.ts";

it("a duplicate row delayed by a restart and an outage starts nothing, even after the retention period", async (t) => {
  const folder = temporaryDirectory(t);
  const path = join(folder, "shop.db");
  const calls = [];
  const note = (ctx, input) => ctx.run("note", () => void calls.push(input));
  const [mail, fulfil] = [service("mail", { send: note }), workflow("fulfil", note)];
  const open = (url) =>
    Holdfast.open({
      dir: join(folder, "data"),
      services: [mail, fulfil],
      settings: { idempotencyRetentionMs: 1, workflowRetentionMs: 1, journalRetentionMs: 1 },
      outbox: { url, interval: "5ms" },
      onWarning: () => {},
    });
  {
    // The file does not exist yet, so the outbox is unreachable.
    await using first = await open(`sqlite:${path}`);
    await first.call(mail.send, 1, { idempotencyKey: "k" });
    await first.workflow(fulfil, "o1").submit(2);
    await first.workflow(fulfil, "o1").attach();
  }
  await using second = await open(`sqlite:${path}`);
  const { invocationId } = await second.send(mail.send, 3);
  const { engine } = second;
  const isRemoved = (id) => engine.checkpoint().then(() => engine.tables.invocations.get(id) === undefined);
  await until(() => isRemoved(invocationId), "retention removes a later call without a key");

  using db = new DatabaseSync(`${path}.new`, { timeout: 60_000 });
  db.exec(`CREATE TABLE holdfast_outbox (id integer PRIMARY KEY, handler, object_key, input, delay, scope, limit_key,
    idempotency_key, queue, created_at, claim, error);
    INSERT INTO holdfast_outbox (handler, object_key, idempotency_key, input)
    VALUES ('mail/send', NULL, 'k', '1'), ('fulfil/run', 'o1', NULL, '2')`);
  linkSync(`${path}.new`, path);
  await until(async () => /^holdfast_outbox_started_total 2$/m.test(await second.metrics()));
  await until(() => engine.checkpoint().then(() => engine.store.completedBytes() === 0), "the keys expire");
  assert.deepEqual(calls, [1, 2, 3]);
});
