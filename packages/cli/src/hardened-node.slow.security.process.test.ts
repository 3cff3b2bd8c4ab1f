/** Tests that the server works under the flags in docs/operations/security.md and that their restrictions take effect. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object } from "@holdfast/sdk";
import { HoldfastProcess, needsPosix, TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { commandsWith, served } from "./testing/command-harness.ts";

const FLAGS = ["--disable-proto=throw", "--frozen-intrinsics", "--disallow-code-generation-from-strings"];

const counter = object("counter", {
  add: handler({ input: z.object({ by: z.number() }) }, async (ctx, { by }) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + by;
    ctx.state.set("total", await ctx.run("add", () => total));
    return total;
  }),
});

test(
  "a server under the recommended flags registers, validates schemas, runs, checkpoints and restarts",
  { skip: needsPosix("signals between processes") },
  async () => {
    using directory = new TemporaryDirectory();
    await using handlers = await served([counter]);
    const words = ["serve", "--data", directory.path, "--ingress-port", "0", "--admin-port", "0", "--json"];
    for (const [round, expected] of [
      [1, "3"],
      [2, "6"],
    ] as const) {
      await using server = new HoldfastProcess([...words, "--service-url", handlers.url, "--force"], {
        nodeFlags: FLAGS,
      });
      const { ingressUrl } = await server.event("ready");
      await server.event("registered");
      const call = (input: string) =>
        commandsWith().run("call", "counter/a/add", input, "--ingress-url", ingressUrl);
      // A library validates the schema, and it must work without generating code from strings.
      const refused = await call('{"by":"three"}');
      assert.match(refused.stderr, /does not match|Expected|type/i, `round ${round}`);
      assert.notEqual(refused.code, 0);
      const called = await call('{"by":3}');
      assert.deepEqual([called.code, called.stdout.trim()], [0, expected], called.stderr);
      server.signal("SIGTERM");
      const ended = await server.ended;
      assert.equal(ended.code, 0, ended.stderr);
    }
  },
);
