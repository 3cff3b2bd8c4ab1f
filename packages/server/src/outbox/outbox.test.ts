import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { service } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { createTestEngine } from "../embedded/test-engine.ts";
import { defaultCallLimits } from "../ingress/ingress-settings.ts";
import { readOutboxAddress } from "./outbox-address.ts";
import { outboxConnection } from "./outbox-connection.ts";
import { OutboxTable } from "./outbox-table.ts";
import { OutboxTaker } from "./outbox-taker.ts";
import { checkOutbox } from "./outbox.ts";

it("a row that was started and not deleted starts nothing a year later; a new row with its id does", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  writeFileSync(path, "");
  using db = new DatabaseSync(path);
  const address = readOutboxAddress(`sqlite:${path}`, "main.jobs");
  const connection = await outboxConnection(address);
  t.after(connection.close);
  const calls = [];
  const mail = service("mail", { send: (ctx, n) => ctx.run("note", () => void calls.push(n)) });
  const takerOf = async ({ engine }) => {
    const taker = new OutboxTaker(engine, new OutboxTable(connection, address), defaultCallLimits);
    await taker.recover();
    return taker;
  };
  const first = await createTestEngine({ services: [mail] });
  const taker = await takerOf(first);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1'), ('mail/send', '2')");
  db.exec("CREATE TRIGGER keep BEFORE DELETE ON jobs BEGIN SELECT RAISE(IGNORE); END");
  await assert.rejects(taker.takeNew(), /DELETE leaves the rows/);
  await first.advance("365d");
  db.exec(
    "DROP TRIGGER keep; DELETE FROM jobs WHERE id = 2; INSERT INTO jobs (id, handler, input) VALUES (2, 'mail/send', '3')",
  );
  await using second = await first.restart();
  const next = await takerOf(second);
  assert.deepEqual([await next.takeNew(), await next.takeNew()], [true, false]);
  await until(() => calls.length === 3);
  assert.deepEqual(calls, [1, 2, 3]);
  assert.deepEqual(second.engine.tables.documents.scan("documents/outbox/s", "documents/outbox/t", 1), []);
});

it("refuses an address that cannot be used, and does not repeat its password", async () => {
  for (const [url, words, table = "t"] of [
    ["redis://u:hunter2@127.0.0.1", /does not begin with/],
    ["mysql://u:hunter2@127.0.0.1", /names no database/],
    ["mysql://u:hunter2/x@127.0.0.1/shop", /percent-encoded/],
    ["mysql://u:hunter2@127.0.0.1/shop?sslmode=require", /tls=verified/],
    ["postgres://u:hunter2#@127.0.0.1/shop", /percent-encoded/],
    ["sqlite:shop.db", /outbox.table takes/, "t; DROP TABLE t"],
  ])
    await assert.rejects(checkOutbox({ url, table }), ({ code, message }) => {
      assert.match(message, words);
      return code === "config-invalid" && !message.includes("hunter2");
    });
});
