/** Tests Holdfast SDK replicas behind a connection-level load balancer, with and without an engine identity key. */

import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { RequestSigner } from "./request-signer.ts";
import { SessionWorld } from "./testing/session-harness.ts";
import { TcpProxy } from "./testing/tcp-proxy.ts";

const CALLS = 60;
const { privateKey } = generateKeyPairSync("ed25519");

for (const identity of [undefined, privateKey]) {
  const isSigned = identity !== undefined;
  it(`replicas ${isSigned ? "that trust one engine " : ""}share the calls, and no call is lost when one replica stops`, async () => {
    const begun = [0, 0];
    const { promise: gate, resolve: goOn } = Promise.withResolvers<void>();
    const work = (replica: number) =>
      service("work", {
        who: async () => replica,
        go: async (ctx, call: number) =>
          ctx.run(
            "step",
            async () => {
              begun[replica] = (begun[replica] ?? 0) + 1;
              await gate;
              return call;
            },
            // Both replicas run in this process, which would otherwise wait for a step to finish before rerunning it.
            { stopTimeout: "1ms" },
          ),
      });
    const keys = isSigned ? { identityKeys: [new RequestSigner(identity, Date.now).publicKey] } : {};
    const start = (replica: number) =>
      serve({ services: [work(replica)], port: 0, drainTimeout: "1ms", ...keys });
    const [first, second] = await Promise.all([start(0), start(1)]);
    const balancer = await TcpProxy.listen([first.port, second.port]);
    const close = async (): Promise<void> => {
      await balancer.close();
      await Promise.all([first.close(), second.close()]);
    };
    const reach = { url: balancer.url, close, ...(isSigned ? { identity } : {}) };
    await using world = await SessionWorld.open(reach);
    const { go, who } = work(0);
    const known = new Set<number>();
    while (known.size < 2) known.add(await world.client.call(who));
    const responses = Array.from({ length: CALLS }, (_, call) => world.client.call(go, call));
    const total = (): number => begun.reduce((sum, count) => sum + count, 0);
    await until(() => total() === CALLS, "all steps");
    assert.deepEqual(begun, [CALLS / 2, CALLS / 2]);
    balancer.targets = [second.port];
    await first.close();
    await until(() => total() === CALLS * 1.5, "the steps of the replica that stopped");
    goOn();
    assert.deepEqual(
      await Promise.all(responses),
      responses.map((_, call) => call),
    );
    assert.deepEqual(begun, [CALLS / 2, CALLS]);
  });
}
