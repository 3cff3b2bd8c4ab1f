import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object } from "@holdfast/sdk";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { partitionedServer } from "./testing/partitioned-server.ts";

const cart = (cancelOn = []) => object("cart", { remind: handler({ cancelOn }, async () => {}) });

test("cancelOn is compared with the invocations of other partitions", async (t) => {
  const { server, keyIn } = await partitionedServer(t, [cart()]);
  const { text, json } = commandsWith(() => addressesOf(server));
  await using next = await served([cart([event("paid")])]);
  assert.equal((await json("check", next.url)).declarations, undefined);
  await text("send", `cart/${keyIn(2)}/remind`, "--delay", "1d");
  const { declarations } = await json("check", next.url);
  assert.deepEqual(
    declarations.map(({ name }) => name),
    ["paid"],
  );
});
