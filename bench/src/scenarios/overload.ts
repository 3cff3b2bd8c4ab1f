/**
 * Measures throughput and memory while requests are due at three times the peak rate. The callers ignore `Retry-After`.
 *
 * An HTTP/1.1 connection carries one request at a time. A request that is due while all connections are busy is dropped and
 * counted as unsent, as a load balancer with a full pool would drop it.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";

import type { RunningContender } from "../contenders/contender.ts";
import type { Address } from "../http/connection.ts";
import { requestTemplate, type RequestShape } from "../http/request-template.ts";
import { parseResponse } from "../http/response-parser.ts";
import { usageOf } from "../machine/usage.ts";
import type { Cell, CellContext } from "./cell.ts";
import { measureLoad } from "./measure-load.ts";
import type { Measurement } from "./measurement.ts";

const CONNECTIONS = 9_000;
const OPENED_CONCURRENTLY = 200;
/** The first runs also warm up the new server. */
const PEAK_CONNECTIONS = [200, 1_000, 50, 200, 1_000];
const LOAD_FACTOR = 3;
const SECONDS = 60;
const QUICK_SECONDS = 12;
const TICK_MS = 2;
const MS_PER_SECOND = 1_000;
const MIB = 1024 * 1024;

export const overloadCells: readonly Cell[] = [
  { kind: "calls", path: "/bench/note" },
  { kind: "sends", path: "/bench/note/send" },
].map(({ kind, path }) => ({
  scenario: `overload-${kind}`,
  group: "overload",
  title: `${kind} at three times the peak rate`,
  connections: CONNECTIONS,
  unit: "% of peak executions",
  better: "higher",
  ignoresDuration: true,
  isOptIn: true,
  contenders: ["holdfast"],
  measure: (stage) => measureOverload(stage, { method: "POST", path }),
}));

async function measureOverload(stage: CellContext, request: RequestShape): Promise<Measurement> {
  const running = await stage.fresh();
  const peakPerSecond = await peakOf(stage, running, request);
  using callers = new Callers(requestTemplate(request, running.ingress, 0)(""));
  await callers.connect(running.ingress);
  const before = await executed(running);
  const startedAt = performance.now();
  callers.offer(LOAD_FACTOR * peakPerSecond);
  const residentMiB: number[] = [];
  while (residentMiB.length < (stage.quick ? QUICK_SECONDS : SECONDS)) {
    await delay(MS_PER_SECOND);
    if (callers.failure !== undefined) throw callers.failure;
    residentMiB.push(usageOf(running.pids("server")).residentBytes / MIB);
  }
  const executions = (await executed(running)) - before;
  const seconds = (performance.now() - startedAt) / MS_PER_SECOND;
  return {
    value: (100 * executions) / seconds / peakPerSecond,
    extra: {
      peakPerSecond,
      acceptedPerSecond: callers.accepted / seconds,
      rejectedPerSecond: callers.rejected / seconds,
      unsentPerSecond: callers.unsent / seconds,
      firstHalfResidentMiB: Math.max(...residentMiB.slice(0, residentMiB.length / 2)),
      secondHalfResidentMiB: Math.max(...residentMiB.slice(residentMiB.length / 2)),
    },
  };
}

/** Returns the highest rate of executions under closed-loop load. */
async function peakOf(stage: CellContext, running: RunningContender, request: RequestShape): Promise<number> {
  let peak = 0;
  for (const connections of PEAK_CONNECTIONS) {
    const before = await executed(running);
    const { result, measurement } = await measureLoad(stage, { request, connections, running });
    // Sends can be accepted faster than they are executed.
    const executedShare = ((await executed(running)) - before) / result.operationsInAll;
    peak = Math.max(peak, measurement.value * executedShare);
  }
  return peak;
}

async function executed(running: RunningContender): Promise<number> {
  return (await running.control()).counts["note"] ?? 0;
}

class Callers {
  accepted = 0;
  rejected = 0;
  unsent = 0;
  failure: Error | undefined;
  readonly #request: Buffer;
  /** All sockets read into one buffer, which avoids the cost of streams. */
  readonly #buffer = Buffer.alloc(64 * 1024);
  readonly #all: Socket[] = [];
  readonly #free: Socket[] = [];
  #ticker: NodeJS.Timeout | undefined;

  constructor(request: string) {
    this.#request = Buffer.from(request, "latin1");
  }

  async connect(address: Address): Promise<void> {
    while (this.#all.length < CONNECTIONS)
      await Promise.all(
        Array.from({ length: OPENED_CONCURRENTLY }, () => once(this.#open(address), "connect")),
      );
  }

  offer(perSecond: number): void {
    const startedAt = performance.now();
    let issued = 0;
    this.#ticker = setInterval(() => {
      const due = Math.floor(((performance.now() - startedAt) * perSecond) / MS_PER_SECOND);
      for (; issued < due && this.#free.length > 0; issued++) this.#free.pop()?.write(this.#request);
      this.unsent += due - issued;
      issued = due;
    }, TICK_MS);
  }

  #open(address: Address): Socket {
    let partial: Buffer | undefined;
    const callback = (length: number): boolean => {
      const chunk = this.#buffer.subarray(0, length);
      const bytes = partial === undefined ? chunk : Buffer.concat([partial, chunk]);
      const status = parseResponse(bytes)?.status;
      partial = status === undefined ? Buffer.from(bytes) : undefined;
      if (status === undefined) return true;
      if (status < 300) this.accepted += 1;
      else if ((status === 429 || status === 503) && bytes.includes("\r\nretry-after: ")) this.rejected += 1;
      else this.failure ??= new Error(`unexpected response: ${bytes.toString()}`);
      this.#free.push(socket);
      return true;
    };
    const socket = connect({ ...address, noDelay: true, onread: { buffer: this.#buffer, callback } });
    socket.on("error", (error) => (this.failure ??= error));
    socket.on("end", () => (this.failure ??= new Error("the server closed a connection")));
    this.#all.push(socket);
    this.#free.push(socket);
    return socket;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#ticker);
    for (const socket of this.#all) socket.destroy();
  }
}
