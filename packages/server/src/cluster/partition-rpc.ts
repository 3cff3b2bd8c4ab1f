/** Implements `RpcChannel` with one request on a peer connection for each call. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { deserialize, serialize } from "node:v8";

import type { OwnPartition } from "@holdfast/engine";
import { HoldfastError, isRawJsonNumber, isJsonObject, parseExactJson } from "@holdfast/protocol";

import type { Clock } from "../base/index.ts";
import type { PartitionRpcOptions, RpcChannel, Rpc } from "../runtime/index.ts";
import type { LeaderTerm, LeaderWatch } from "./leader-watch.ts";
import {
  isForPartition,
  MISDIRECTED_STATUS,
  PARTITION_HEADER,
  LEADER_RECONNECT_MS,
  type PeerClient,
} from "./peer-link.ts";

// Serializes the inputs and outputs of procedures: anything that `structuredClone` accepts, and exact numbers.

/** Precedes a message in which `String` objects stand for exact numbers. V8's own format starts with 0xff. */
const HAS_EXACT_NUMBERS = 0;

export function encodeProcedureValue(value: unknown): Uint8Array {
  try {
    return serialize(value);
  } catch {
    // V8 rejects exact numbers. They are rare, so other messages are not searched for them. Any other error recurs here.
    const boxed = mapLeaves(value, (leaf): unknown => (isRawJsonNumber(leaf) ? Object(leaf.rawJSON) : leaf));
    return Buffer.concat([Uint8Array.of(HAS_EXACT_NUMBERS), serialize(boxed)]);
  }
}

export function decodeProcedureValue(bytes: Uint8Array): unknown {
  if (bytes[0] !== HAS_EXACT_NUMBERS) return deserialize(bytes);
  return mapLeaves(deserialize(bytes.subarray(1)), (leaf) =>
    leaf instanceof String ? parseExactJson(leaf.valueOf()) : leaf,
  );
}

function mapLeaves(value: unknown, convert: (leaf: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => mapLeaves(item, convert));
  if (value instanceof Map)
    return new Map(Array.from(value, ([key, item]) => [key, mapLeaves(item, convert)]));
  if (!isJsonObject(value) || Object.getPrototypeOf(value) !== Object.prototype) return convert(value);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapLeaves(item, convert)]));
}

export const RPC_NAME_HEADER = "x-holdfast-procedure";
const TIMEOUT_MS = 10_000;

type Reply =
  | { readonly output: unknown }
  | { readonly error: Pick<HoldfastError, "code" | "message" | "hint" | "details"> };

export type PartitionRpcDeps = {
  readonly placement: OwnPartition;
  readonly clock: Clock;
  readonly client: PeerClient;
  readonly watchOf: (partition: number) => LeaderWatch;
  readonly onInternalError: (error: unknown) => void;
};

export class PartitionRpcChannel implements RpcChannel {
  readonly placement: OwnPartition;
  readonly #parts: PartitionRpcDeps;
  readonly #procedures = new Map<string, (input: never) => unknown>();

  constructor(parts: PartitionRpcDeps) {
    this.placement = parts.placement;
    this.#parts = parts;
  }

  serve<Input, Output>({ name }: Rpc<Input, Output>, run: (input: Input) => Output | Promise<Output>): void {
    this.#procedures.set(name, run);
  }

  callAll<Input, Output>(
    procedure: Rpc<Input, Output>,
    input: Input,
    options?: PartitionRpcOptions,
  ): Promise<Array<PromiseSettledResult<Output>>> {
    const { count: length } = this.placement;
    return Promise.allSettled(
      Array.from({ length }, (_, partition) => this.call(partition, procedure, input, options)),
    );
  }

  async call<Input, Output>(
    partition: number,
    { name }: Rpc<Input, Output>,
    input: Input,
    { timeoutMs = TIMEOUT_MS }: PartitionRpcOptions = {},
  ): Promise<Output> {
    const local = partition === this.placement.partition ? this.#procedures.get(name) : undefined;
    if (local !== undefined) return (await local(input as never)) as Output;
    const { clock, watchOf } = this.#parts;
    const body = encodeProcedureValue(input);
    const until = clock.elapsed() + timeoutMs;
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = until - clock.elapsed()) {
      const term = await watchOf(partition).next(leftMs);
      const reply =
        term &&
        (await this.#send(term, { [RPC_NAME_HEADER]: name, [PARTITION_HEADER]: partition }, body, until));
      if (reply === undefined || reply === "lost") break;
      if (reply === "unreachable")
        await new Promise<void>((resolve) => void clock.after(LEADER_RECONNECT_MS, resolve));
      else if ("output" in reply) return reply.output as Output;
      else throw new HoldfastError(reply.error.code, reply.error.details, reply.error);
    }
    throw new HoldfastError("partition-unavailable", { partition });
  }

  /** "unreachable" means that the leader did not run the procedure, and "lost" that it may have. */
  #send(
    { node, over }: LeaderTerm,
    headers: Readonly<Record<string, string | number>>,
    body: Uint8Array,
    until: number,
  ): Promise<Reply | "unreachable" | "lost"> {
    const { client, clock } = this.#parts;
    const { promise, resolve } = Promise.withResolvers<Reply | "unreachable" | "lost">();
    const request = client.request(node, { method: "POST", headers, signal: AbortSignal.any([over]) });
    const stop = clock.after(Math.max(0, until - clock.elapsed()), () => request.destroy());
    request.on("error", ({ code }: NodeJS.ErrnoException) =>
      resolve(code === "ECONNREFUSED" ? "unreachable" : "lost"),
    );
    request.on("response", (response) => {
      buffer(response)
        .then((bytes) =>
          resolve(
            response.statusCode === MISDIRECTED_STATUS
              ? "unreachable"
              : (decodeProcedureValue(bytes) as Reply),
          ),
        )
        .catch(() => resolve("lost"));
    });
    request.end(body);
    return promise.finally(stop);
  }

  /** Serves a request that has `RPC_NAME_HEADER`. */
  async receive(req: IncomingMessage, res: ServerResponse): Promise<void> {
    const run = this.#procedures.get(String(req.headers[RPC_NAME_HEADER]));
    // A new leader registers its procedures while it starts.
    if (run === undefined || !isForPartition(req.headers, this.placement.partition)) {
      res.writeHead(MISDIRECTED_STATUS).end();
      return;
    }
    const body = await buffer(req).catch(() => undefined);
    if (body === undefined) return; // The caller has disconnected.
    try {
      res.end(
        encodeProcedureValue({ output: await run(decodeProcedureValue(body) as never) } satisfies Reply),
      );
    } catch (cause) {
      if (!(cause instanceof HoldfastError)) this.#parts.onInternalError(cause);
      const { code, message, hint, details } =
        cause instanceof HoldfastError ? cause : new HoldfastError("internal-error");
      res.end(encodeProcedureValue({ error: { code, message, hint, details } } satisfies Reply));
    }
  }
}
