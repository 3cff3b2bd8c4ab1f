import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { test } from "node:test";

import { TerminalError } from "../errors.ts";
import { drive, failureIn, valueOf } from "../testing/drive-handler.ts";

const tenants = new AsyncLocalStorage<string>();

test("every step runs in the context of its call, including after waits, on retry, on replay and as an undo", async () => {
  const seen: Array<string | undefined> = [];
  const look = (): void => void seen.push(tenants.getStore());
  const { engine } = drive((ctx) =>
    tenants.run("own", async () => {
      await ctx.run("at once", look, { undo: look });
      await ctx.sleep("1s");
      await ctx.run(
        "retried",
        ({ attempt }) => {
          look();
          if (attempt < 3) throw new Error("not yet");
        },
        { retry: { attempts: 3 } },
      );
      await ctx.run("in the next attempt", () => {
        look();
        if (seen.length < 6) throw new Error("not yet");
      });
      throw new TerminalError("over");
    }),
  );
  const end = await tenants.run("another invocation's", () => engine.run());
  assert.equal(failureIn(end).message, "over");
  assert.deepEqual(seen, Array(7).fill("own"));
});

test("a handler starts without an async context, regardless of which code delivered its messages", async () => {
  const { engine } = drive(() => tenants.getStore() ?? "none");
  assert.equal(valueOf(await tenants.run("another invocation's", () => engine.run())), "none");
});
