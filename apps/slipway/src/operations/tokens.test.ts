import assert from "node:assert/strict";
import { it } from "node:test";

import { openSqliteDialect, SlipwayDb } from "../database/database.ts";
import { AccessTokenOperations } from "./tokens.ts";

it("records the use of a token once for a burst of requests", async (t) => {
  await using database = await SlipwayDb.open(openSqliteDialect(":memory:"));
  let now = 0;
  const tokens = new AccessTokenOperations({ database, clock: { now: () => now } });
  const { token } = await tokens.createFirst();
  const change = t.mock.method(database, "change");
  for (const burst of [1, 2]) {
    now += 60_000;
    await Promise.all(Array.from({ length: 50 }, () => tokens.find({ token })));
    assert.equal(change.mock.callCount(), burst);
    assert.equal((await tokens.list())[0].usedAt, now);
  }
});
