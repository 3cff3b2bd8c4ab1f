import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { BuildQueue, type Priority } from "./build-queue.ts";

describe("the queue of builds", () => {
  const never = new AbortController().signal;

  function rig(atOnce: number) {
    const queue = new BuildQueue(atOnce);
    const begun: string[] = [];
    const end = new Map<string, () => void>();
    const add = (name: string, priority: Priority = "production", signal = never): Promise<void> =>
      queue.run(name, priority, signal, () => {
        begun.push(name);
        return new Promise((resolve) => end.set(name, resolve));
      });
    const finish = async (name: string): Promise<void> => {
      end.get(name)?.();
      await new Promise(setImmediate);
    };
    return { queue, begun, add, finish };
  }

  it("lets so many run at a time, production first, then in the order of arrival", async () => {
    const { queue, begun, add, finish } = rig(2);
    const all = [add("a"), add("b", "preview"), add("c", "preview"), add("d"), add("e", "preview"), add("f")];
    await new Promise(setImmediate);
    assert.deepEqual(begun, ["a", "b"]);
    assert.deepEqual(
      ["a", "d", "f", "c", "e"].map((name) => queue.placeOf(name)),
      [undefined, 1, 2, 3, 4],
    );
    for (const name of ["a", "b", "d", "f", "c", "e"]) await finish(name);
    await Promise.all(all);
    assert.deepEqual(begun, ["a", "b", "d", "f", "c", "e"]);
  });

  it("forgets at once who does not wait any more", async () => {
    const { queue, begun, add, finish } = rig(1);
    const abort = new AbortController();
    const first = add("a");
    const cancelled = add("b", "production", abort.signal);
    const last = add("c");
    abort.abort(new Error("cancelled"));
    assert.equal(queue.placeOf("b"), undefined);
    assert.equal(queue.placeOf("c"), 1);
    await assert.rejects(cancelled, /cancelled/);
    await finish("a");
    await finish("c");
    await Promise.all([first, last]);
    assert.deepEqual(begun, ["a", "c"]);
    await assert.rejects(add("d", "production", abort.signal), /cancelled/);
  });

  it("gives the turn to the next one when a build fails", async () => {
    const queue = new BuildQueue(1);
    const failed = queue.run("a", "production", never, () => Promise.reject(new Error("broken")));
    const next = queue.run("b", "production", never, () => Promise.resolve("built"));
    await assert.rejects(failed, /broken/);
    assert.equal(await next, "built");
  });
});
