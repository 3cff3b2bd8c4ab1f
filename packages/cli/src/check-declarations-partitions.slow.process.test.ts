import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object } from "@holdfast/sdk";
import { z } from "zod";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { partitionedServer } from "./testing/partitioned-server.ts";

const cart = (state?, cancelOn = []) =>
  object(
    "cart",
    { state },
    {
      add: async (ctx) => ctx.state.set("cents", 5),
      remind: handler({ cancelOn }, async () => {}),
    },
  );

test("declarations are compared with the state and the invocations of other partitions", async (t) => {
  const { server, keyIn } = await partitionedServer(t, [cart()]);
  const { text, json } = commandsWith(() => addressesOf(server));
  await using next = await served([cart({ amount: z.number() }, [event("paid")])]);
  assert.equal((await json("check", next.url)).declarations, undefined);
  await text("call", `cart/${keyIn(1)}/add`);
  await text("send", `cart/${keyIn(2)}/remind`, "--delay", "1d");
  const { declarations } = await json("check", next.url);
  assert.deepEqual(
    declarations.map(({ name }) => name),
    ["paid", "cents"],
  );
});
