/** Kills and freezes the leader of embedded replicas, while every replica makes calls without idempotency keys. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";

import { Child, TemporaryDirectory } from "@holdfast/testkit";

import { LOG_BACKENDS } from "./testing/log-backends.ts";

const PROGRAM = join(import.meta.dirname, "../../server/src/hosts/embedded/testing/replica-program.ts");

async function worksIn(epoch: number, ...replicas: Child[]): Promise<void> {
  for (const replica of replicas)
    for (let loop = 0; loop < 8; loop++)
      await replica.says(new RegExp(`loop ${loop} works in epoch ${epoch}\n`));
}

for (const { name, skip, start: startBackend } of LOG_BACKENDS)
  it(`every call runs once when the leader freezes, dies or closes, with ${name}`, { skip }, async () => {
    await using opened = new AsyncDisposableStack();
    const folder = opened.use(new TemporaryDirectory());
    const log = (await startBackend(opened)).url("shop");
    const start = async (directory: string) => {
      const args = [PROGRAM, folder.file(directory), log];
      const replica = opened.use(new Child({ command: process.execPath, args, hasChannel: true }));
      await replica.says(/^open$/m);
      replica.send({ command: "start" });
      return replica;
    };
    const stop = async (replica: Child) => {
      replica.send({ command: "stop" });
      assert.equal((await replica.exited).code, 0, replica.output);
    };
    const first = await start("first");
    await first.says(/^leader 1$/m);
    const second = await start("second");
    await worksIn(1, first, second);

    first.signal("SIGSTOP");
    await worksIn(2, second);
    first.signal("SIGCONT");
    await first.says(/^lost$/m);
    await worksIn(2, first);

    await second.kill();
    await worksIn(3, first);
    const third = await start("third");
    await worksIn(3, third);

    await stop(first);
    await worksIn(4, third);
    await stop(third);
    assert.deepEqual(first.output.match(/^(leader \d+|lost)$/gm), ["leader 1", "lost", "leader 3"]);
  });
