import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { createRandom } from "../random.ts";
import { Lifetime } from "./lifetime.ts";
import { Network } from "./network.ts";
import { Scheduler } from "./scheduler.ts";
import type { SimSocket } from "./sim-socket.ts";

const ADDRESS = "somewhere:80";

/** Creates two connected processes. */
async function connected(seed: string, options: { readonly cutChance?: number } = {}) {
  const random = createRandom(seed);
  const scheduler = new Scheduler(random.fork("scheduler"));
  const network = new Network(scheduler, random.fork("network"), {
    delayMinMs: 0.1,
    delayMaxMs: 5,
    cutChance: options.cutChance ?? 0,
  });
  const client = new Lifetime(scheduler);
  const server = new Lifetime(scheduler);
  const accepted = Promise.withResolvers<SimSocket>();
  const opened = Promise.withResolvers<SimSocket>();
  network.listen(ADDRESS, server, accepted.resolve);
  network.connect(ADDRESS, client, {
    opened: opened.resolve,
    failed: (reason) => opened.reject(new Error(reason)),
  });
  await scheduler.run(100, 1_000);
  return { scheduler, network, client, server, near: await opened.promise, far: await accepted.promise };
}

function received(socket: SimSocket): { text: string; events: string[] } {
  const seen = { text: "", events: [] as string[] };
  socket.on("data", (chunk: Buffer) => {
    seen.text += chunk.toString();
  });
  for (const event of ["end", "close", "error"] as const) socket.on(event, () => seen.events.push(event));
  return seen;
}

describe("a simulated connection", () => {
  it("delivers bytes in order, however they are split", async () => {
    for (let seed = 0; seed < 30; seed++) {
      const { scheduler, near, far } = await connected(`seed ${seed}`, { cutChance: 0.8 });
      const seen = received(far);
      const sent = Array.from({ length: 20 }, (_, n) => `message ${n};`);
      for (const text of sent) near.write(text);
      await scheduler.run(1_000, 10_000);
      assert.equal(seen.text, sent.join(""));
    }
  });

  it("delivers the data that a killed process had written, and then closes", async () => {
    const { scheduler, network, client, near, far } = await connected("seed");
    const seen = received(far);
    near.write("last words");
    client.end();
    network.processEnded(client, false);
    await scheduler.run(1_000, 10_000);
    assert.deepEqual(seen, { text: "last words", events: ["end", "close"] });
  });

  it("reports nothing when a machine loses power", async () => {
    const { scheduler, network, client, far } = await connected("seed");
    const seen = received(far);
    client.end();
    network.processEnded(client, true);
    far.write("anybody there?");
    await scheduler.run(100_000, 10_000);
    assert.deepEqual(seen.events, []);
  });

  it("loses in-flight data when it is reset, and notifies both ends", async () => {
    const { scheduler, network, near, far } = await connected("seed");
    const [nearSeen, farSeen] = [received(near), received(far)];
    near.write("lost");
    assert.equal(network.reset(ADDRESS), 1);
    await scheduler.run(1_000, 10_000);
    assert.deepEqual(nearSeen, { text: "", events: ["error", "close"] });
    assert.deepEqual(farSeen, { text: "", events: ["error", "close"] });
  });

  it("holds data while it is stalled, and delivers it afterward", async () => {
    const { scheduler, network, near, far } = await connected("seed");
    const seen = received(far);
    network.stall(ADDRESS, 500, "to-listener");
    near.write("late");
    await scheduler.run(scheduler.now + 400, 10_000);
    assert.equal(seen.text, "");
    await scheduler.run(scheduler.now + 400, 10_000);
    assert.equal(seen.text, "late");
  });

  it("delivers no data, close or new connection during a network partition", async () => {
    const { scheduler, network, client, server, near, far } = await connected("seed");
    const [nearSeen, farSeen] = [received(near), received(far)];
    const reasons: string[] = [];
    network.cut(ADDRESS, 30_000);
    near.write("late");
    network.connect(ADDRESS, client, {
      opened: () => assert.fail(),
      failed: (reason) => reasons.push(reason),
    });
    await scheduler.run(scheduler.now + 25_000, 10_000);
    server.end();
    network.processEnded(server, false);
    await scheduler.run(scheduler.now + 4_000, 10_000);
    assert.deepEqual([reasons, farSeen.text, nearSeen.events, network.divided], [["ETIMEDOUT"], "", [], 2]);
    await scheduler.run(scheduler.now + 4_000, 10_000);
    assert.deepEqual(nearSeen.events, ["end", "close"]);
  });

  it("takes longer while the network is slow", async () => {
    const { scheduler, network, near, far } = await connected("seed");
    const seen = received(far);
    network.slowDown(1_000);
    near.write("slow");
    await scheduler.run(scheduler.now + 50, 10_000);
    assert.deepEqual([seen.text, network.slowed > 0], ["", true]);
    network.heal();
    near.write(", quick");
    await scheduler.run(scheduler.now + 10_000, 10_000);
    assert.equal(seen.text, "slow, quick");
  });

  it("applies backpressure to a writer, and emits drain when the bytes have arrived", async () => {
    const { scheduler, near } = await connected("seed");
    let drains = 0;
    near.on("drain", () => {
      drains += 1;
    });
    assert.equal(near.write(Buffer.alloc(200_000)), false);
    await scheduler.run(1_000, 10_000);
    assert.equal(drains, 1);
    assert.equal(near.write("more"), true);
  });

  it("is routed round-robin to the processes at an address, skipping dead ones", async () => {
    const { scheduler, network, client, server } = await connected("seed");
    const second = new Lifetime(scheduler);
    network.listen(ADDRESS, second, (socket) => socket.write("hello"), "second");
    const names: string[] = [];
    const greetings: string[] = [];
    const connect = async (): Promise<void> => {
      network.connect(ADDRESS, client, {
        opened: (socket, name) => {
          names.push(name);
          // Data that was sent before this end was notified of the connection is not lost.
          socket.on("data", (chunk: Buffer) => greetings.push(chunk.toString()));
        },
        failed: (reason) => assert.fail(reason),
      });
      await scheduler.run(scheduler.now + 100, 10_000);
    };
    for (let count = 0; count < 4; count++) await connect();
    assert.deepEqual(names.toSorted(), ["second", "second", ADDRESS, ADDRESS]);
    server.end();
    for (let count = 0; count < 2; count++) await connect();
    assert.deepEqual(names.slice(4), ["second", "second"]);
    assert.deepEqual(greetings, ["hello", "hello", "hello", "hello"]);
  });

  it("is refused if no server is listening, and times out if the machine does not respond", async () => {
    const { scheduler, network, client, server } = await connected("seed");
    const reasons: string[] = [];
    const listener = { opened: () => assert.fail(), failed: (reason: string) => reasons.push(reason) };
    network.connect("nowhere:80", client, listener);
    await scheduler.run(scheduler.now + 1_000, 10_000);
    server.freeze();
    network.connect(ADDRESS, client, listener);
    await scheduler.run(scheduler.now + 60_000, 10_000);
    assert.deepEqual(reasons, ["ECONNREFUSED", "ETIMEDOUT"]);
  });
});
