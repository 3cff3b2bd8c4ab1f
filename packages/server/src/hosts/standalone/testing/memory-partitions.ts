/** Connects the engines of several partitions in memory, without sockets or real timers. */
import assert from "node:assert/strict";
import { setImmediate as nextTick } from "node:timers/promises";

import type { Clock } from "../../../base/index.ts";
import { decodeProcedureValue, encodeProcedureValue } from "../../../cluster/partition-rpc.ts";
import type { Engine, RpcChannel } from "../../../runtime/index.ts";

const LINK_LATENCY_MS = 2;

export function connectPartitions(engines: readonly Engine[], clock: Clock, closing: AbortSignal): void {
  const procedures = new Map<string, (input: never) => unknown>();
  const transfer = async (value: unknown): Promise<never> => {
    await nextTick();
    // A caller that has crashed receives no response.
    if (closing.aborted) await new Promise(() => {});
    return decodeProcedureValue(encodeProcedureValue(value)) as never;
  };
  const call: RpcChannel["call"] = async (partition, { name }, input) => {
    const received = await transfer(input);
    const run = procedures.get(`${partition} ${name}`);
    assert.ok(run, `Partition ${partition} does not serve ${name}`);
    return transfer(await run(received));
  };
  for (const [from, engine] of engines.entries()) {
    const { placement } = engine.tables.partitions;
    assert.ok(placement && engine.links);
    engine.partitions = {
      placement,
      serve: ({ name }, run) => void procedures.set(`${from} ${name}`, run),
      call,
      callAll: (procedure, input) => Promise.allSettled(engines.map((_, to) => call(to, procedure, input))),
    };
    for (const [to, { links }] of engines.entries()) {
      if (to === from || links === undefined) continue;
      const close = (): void => assert.ok(closing.aborted, `The link from ${from} to ${to} was closed`);
      const outgoing = engine.links.openOutgoing(to, {
        send: (batch): void => void clock.after(LINK_LATENCY_MS, () => incoming.receive(batch)),
        close,
      });
      const incoming = links.openIncoming(from, {
        send: (ack): void => void clock.after(LINK_LATENCY_MS, () => outgoing.receive(ack)),
        close,
      });
    }
  }
}
