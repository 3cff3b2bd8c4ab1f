/** Validates the name and options of a stream, and encodes its items. */
import {
  scopeLimitKeyProblem,
  STREAM_BYTES_MAX,
  STREAM_ITEM_BYTES_MAX,
  STREAM_RETENTION_MS_MIN,
  streamNameProblem,
  type StartMessage,
  type StreamWrite,
} from "@holdfast/protocol";

import { toMilliseconds } from "../definition/durations.ts";
import { requireBoolean } from "../definition/execution-options.ts";
import { MessageTooLargeError, describeArg, UsageError } from "../errors.ts";
import type { StreamOptions } from "../stream-types.ts";
import type { SessionSerde } from "./session-codec.ts";

export type StreamWriteTarget = Omit<StreamWrite, "items">;

/** Throws a UsageError if the name or an option is invalid. */
export function toStreamTarget(
  start: StartMessage,
  name: unknown,
  options?: StreamOptions,
): StreamWriteTarget {
  if (typeof name !== "string")
    throw new UsageError(`The name of a stream must be a string, but got ${describeArg(name)}.`);
  const scope = options?.scope ?? start.scope ?? "";
  const problem = streamNameProblem(name) ?? (scope === "" ? undefined : scopeLimitKeyProblem({ scope }));
  if (problem !== undefined) throw new UsageError(`${problem}.`);
  const retentionMs = toMilliseconds(options?.retention ?? undefined, "retention");
  if (retentionMs !== undefined && retentionMs < STREAM_RETENTION_MS_MIN)
    throw new UsageError('The retention of a stream must be at least "1s".');
  const bytesMax = options?.bytesMax ?? undefined;
  if (
    bytesMax !== undefined &&
    !(Number.isInteger(bytesMax) && bytesMax >= 1 && bytesMax <= STREAM_BYTES_MAX)
  )
    throw new UsageError(
      `bytesMax must be an integer from 1 to ${STREAM_BYTES_MAX}, but is ${describeArg(bytesMax)}.`,
    );
  const address = { key: name.toWellFormed(), scope, retentionMs: retentionMs ?? 0, bytesMax: bytesMax ?? 0 };
  const keepFailed = options?.keepFailed ?? undefined;
  requireBoolean(keepFailed, "keepFailed");
  return keepFailed === undefined ? address : { ...address, keepFailed };
}

export function streamItemEncoder(
  values: SessionSerde,
  { key, scope }: StreamWriteTarget,
): (item: unknown) => Uint8Array {
  const what = `item of the stream ${JSON.stringify(key)}`;
  const location = { kind: "stream", name: key, ...(scope === "" ? {} : { scope }) } as const;
  return (item) => {
    const bytes = values.encode(item, what, location);
    if (bytes.length <= STREAM_ITEM_BYTES_MAX) return bytes;
    throw new MessageTooLargeError(
      `an ${what} has ${bytes.length} bytes, but the limit is ${STREAM_ITEM_BYTES_MAX}. Write it in several items.`,
    );
  };
}
