/** The workloads of the `stall` scenarios. Their handlers are in handlers/holdfast-stalls.ts. */
import type { StallClient } from "./stall-client.ts";

/** The number of sends that one handler issues. */
const BATCH_SIZE = 1_000;
const BODY_BYTES = 10_000_000;
const BODY_ROUNDS = 3;

/** The measured part of a workload. It resolves when all work has completed, and rejects if the results are wrong. */
type Measured = () => Promise<void>;

export interface Workload {
  readonly name: string;
  readonly title: string;
  readonly size: number;
  readonly prepare: (client: StallClient, size: number) => Promise<Measured>;
}

type Sent = { readonly invocationId: string };

export const WORKLOADS: readonly Workload[] = [
  { name: "resume", title: "a resume of queued calls", size: 1_000_000, prepare: prepareResume },
  { name: "fan-out", title: "a fan-out of sleeping children", size: 50_000, prepare: prepareFanOut },
  { name: "restart", title: "a restart of failed children", size: 50_000, prepare: prepareRestart },
  { name: "cancel", title: "a cancellation of sleeping children", size: 50_000, prepare: prepareCancel },
  { name: "waiting", title: "a buildup of waiting handlers", size: 200_000, prepare: prepareWaiting },
  {
    name: "bodies",
    title: "twelve calls with large bodies",
    size: BODY_BYTES,
    prepare: (client, bytes) => prepareBodies(client, bytes, BODY_ROUNDS),
  },
  { name: "volume", title: "a fixed volume of large bodies", size: BODY_BYTES, prepare: prepareVolume },
];

async function prepareResume(client: StallClient, size: number): Promise<Measured> {
  await client.administer("/limits/rules/pause", { handler: "work/*", because: "benchmark" });
  for (const batch of batchesOf(size)) await client.call("/driver/enqueue", batch);
  return async () => {
    await client.administer("/limits/rules/resume", { handler: "work/*" });
    await client.untilReported("finished", size);
    await client.untilCompleted("work", { succeeded: size });
  };
}

async function prepareFanOut(client: StallClient, size: number): Promise<Measured> {
  return async () => {
    await client.call("/parent/callSleeping/send", size);
    await client.untilReported("started", size);
  };
}

async function prepareRestart(client: StallClient, size: number): Promise<Measured> {
  const { invocationId } = await client.call<Sent>("/parent/callFailing/send", size);
  await client.untilCompleted("parent", { failed: 1 });
  await client.call("/driver/repair");
  return async () => {
    await client.administer(`/invocations/${invocationId}/restart`, { fromCommand: "all-failed" });
    await client.untilReported("finished", size);
    await client.untilCompleted("parent", { failed: 1, succeeded: 1 });
    await client.untilCompleted("work", { failed: size, succeeded: size });
  };
}

async function prepareCancel(client: StallClient, size: number): Promise<Measured> {
  const { invocationId } = await client.call<Sent>("/parent/callSleeping/send", size);
  await client.untilReported("started", size);
  return async () => {
    await client.administer(`/invocations/${invocationId}/cancel`, {});
    await client.untilReported("finished", size);
    await client.untilCompleted("parent", { failed: 1 });
    await client.untilCompleted("work", { failed: size });
  };
}

async function prepareWaiting(client: StallClient, size: number): Promise<Measured> {
  return async () => {
    const batches: string[][] = [];
    for (const batch of batchesOf(size)) batches.push(await client.call("/driver/startWaiting", batch));
    await client.untilReported("started", size);
    for (const ids of batches) await client.call("/driver/signal", ids);
    await client.untilReported("finished", size);
    await client.untilCompleted("work", { succeeded: size });
  };
}

/** Sends ten times as many bodies at a tenth of the default size, so that both runs allocate as much memory. */
function prepareVolume(client: StallClient, bytes: number): Promise<Measured> {
  return prepareBodies(client, bytes, BODY_ROUNDS * Math.min(10, BODY_BYTES / bytes));
}

async function prepareBodies(client: StallClient, bytes: number, rounds: number): Promise<Measured> {
  // Single-digit numbers give the largest number of values per byte.
  const numbers = `[${"7,".repeat(Math.floor(bytes / 2) - 2)}7]`;
  // Each record has about 100 bytes. At full size, the records have 200,000 keys, and the ingress accepts 250,000.
  const records = Array.from({ length: bytes / 100 }, (_, id) => ({ id, note: "x".repeat(77) }));
  const bodies = [numbers, JSON.stringify(records)].map((json) => Buffer.from(json));
  const send = async (body: Buffer, headers: Readonly<Record<string, string>>): Promise<void> => {
    const received = await client.call<number>("/driver/sizeOf", body, headers);
    if (received !== body.length) throw new Error(`the handler received ${received} of ${body.length} bytes`);
  };
  return async () => {
    for (let round = 0; round < rounds; round++) {
      for (const body of bodies) {
        await send(body, {});
        await send(body, { "idempotency-key": crypto.randomUUID() });
      }
    }
  };
}

function* batchesOf(size: number): Generator<readonly [first: number, count: number]> {
  for (let first = 0; first < size; first += BATCH_SIZE) yield [first, Math.min(BATCH_SIZE, size - first)];
}
