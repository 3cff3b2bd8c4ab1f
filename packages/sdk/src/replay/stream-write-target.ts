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
import { logWarning, type LogContext, errorString } from "./error-conversion.ts";
import type { SessionCodec } from "./session-codec.ts";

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

/** A replay compares the items of `ctx.stream`, so these strings must not change. */
const OVERSIZED_MARKER = "[item omitted: too large]";
const UNSTORABLE_MARKER = "[item omitted: cannot be stored]";

/** The attempts that have logged an invalid item. */
const warned = new WeakSet<StartMessage>();

/**
 * The encoder replaces an invalid item with a marker. An exception would end the process if an event listener wrote the item, and a
 * failure would stop a program that expects to catch that exception. It throws only if the codec also rejects the marker.
 */
export function streamItemEncoder(
  attempt: LogContext & { readonly values: SessionCodec },
  { key, scope }: StreamWriteTarget,
): (item: unknown) => Uint8Array {
  const { values, start } = attempt;
  const what = `item of the stream ${JSON.stringify(key)}`;
  const location = { kind: "stream", name: key, ...(scope === "" ? {} : { scope }) } as const;
  const omit = (marker: string, problem: string): Uint8Array => {
    if (!warned.has(start))
      logWarning(
        attempt,
        `Readers receive "${marker}" instead of an item (logged once per attempt): ${problem}`,
      );
    warned.add(start);
    return values.encode(marker, what, location);
  };
  return (item) => {
    let bytes: Uint8Array;
    try {
      bytes = values.encode(item, what, location);
    } catch (error) {
      return omit(
        error instanceof MessageTooLargeError ? OVERSIZED_MARKER : UNSTORABLE_MARKER,
        errorString(error),
      );
    }
    if (bytes.length <= STREAM_ITEM_BYTES_MAX) return bytes;
    return omit(
      OVERSIZED_MARKER,
      `an ${what} has ${bytes.length} bytes, but the limit is ${STREAM_ITEM_BYTES_MAX}. Write it in several items.`,
    );
  };
}
