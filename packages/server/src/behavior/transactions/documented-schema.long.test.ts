/** Uses every table of transactions and the outbox with the migrations and privileges of the manual. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { service, transaction } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { Holdfast } from "../../hosts/embedded/holdfast.ts";
import { createDocumentedSchema, documentedStatement } from "./testing/documented-schema.ts";
import { MYSQL_KINDS, PASSWORD, POSTGRES } from "./testing/user-databases.ts";
import { openPool } from "./testing/user-pool.ts";

const TEXT = "ü😀";
/** The window is longer than the retention of `deduplicate`, so that a transaction uses both tables. */
const SETTINGS = { restoreWindowMs: 9 * 86_400_000 };

it("records commits in the documented table in PostgreSQL", { skip: POSTGRES.skip }, async () => {
  await using stack = new AsyncDisposableStack();
  const { create } = stack.adopt(await POSTGRES.start(), ({ stop }) => stop());
  const { db, run } = stack.adopt(await openPool(await create()), ({ end }) => end());
  await run(documentedStatement("reference/transactions", "CREATE TABLE"));
  const shop = service("shop", { pay: (ctx) => transaction(ctx, db, "pay", () => 1) });
  const dir = stack.use(new TemporaryDirectory()).path;
  await stack.use(await Holdfast.open({ dir, services: [shop], settings: SETTINGS })).call(shop.pay, TEXT);
  const rows = await run("SELECT convert_from(evidence, 'UTF8') AS text FROM holdfast_history");
  assert.deepEqual(rows, [{ text: `input: "${TEXT}"` }]);
});

for (const kind of MYSQL_KINDS)
  it(`deduplicates commits and keeps the outbox's history in ${kind.name}`, { skip: kind.skip }, async () => {
    await using stack = new AsyncDisposableStack();
    const { create, administer } = stack.adopt(await kind.start(), ({ stop }) => stop());
    const { host, pathname } = new URL(await create());
    const database = pathname.slice(1);
    await createDocumentedSchema(administer, database);
    const urlOf = (user: string) => `mysql://${user}:${PASSWORD}@${host}/${database}`;
    const { db } = stack.adopt(await openPool(urlOf("app")), ({ end }) => end());

    let commits = 0;
    const results = [];
    const shop = service("shop", {
      pay: async (ctx, text: string) => {
        const deduplicate = { key: text, retention: "8d" };
        const result = await transaction(ctx, db, "pay", () => `${text} ${++commits}`, { deduplicate });
        await ctx.run("record", () => void results.push(result));
      },
    });
    const dir = stack.use(new TemporaryDirectory()).path;
    const outbox = { url: urlOf("outbox") };
    stack.use(await Holdfast.open({ dir, services: [shop], outbox, settings: SETTINGS, log: () => {} }));

    const row = `('shop/pay', '"${TEXT}"')`;
    await administer(`INSERT INTO ${database}.holdfast_outbox (handler, input) VALUES ${row}, ${row}`);
    await until(() => results.length === 2);
    assert.deepEqual(results, [`${TEXT} 1`, `${TEXT} 1`]);
    assert.equal((await administer(`SELECT id FROM ${database}.holdfast_history`)).length, 2);
    await until(async () => (await administer(`SELECT 1 FROM ${database}.holdfast_outbox`)).length === 0);
    assert.deepEqual(
      await administer(`SELECT input FROM ${database}.holdfast_outbox_history WHERE handler <> ''`),
      [{ input: `"${TEXT}"` }, { input: `"${TEXT}"` }],
    );
  });
