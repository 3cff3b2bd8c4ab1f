import assert from "node:assert/strict";
import { it } from "node:test";

import { sinceNamesIn } from "./since-names.ts";

it("finds the names passed to ctx.since in a handler's source, and ignores other since calls", () => {
  const handler = async (c, order) => {
    // c.since("commented")
    order.date.since("2026-01-01");
    order.c.since("of a field");
    c.since(order.name);
    return c.since("tax") && c.since(`mail`) && c.since("tax");
  };
  assert.deepEqual(sinceNamesIn(handler), ["tax", "mail"]);
  const methods = {
    async run(ctx) {
      return ctx.since("tax");
    },
  };
  assert.deepEqual(sinceNamesIn(methods.run), ["tax"]);
});
