/**
 * The record of a step that succeeded with a result that cannot be stored. It has no part of that result, so no codec encodes it.
 * It is not JSON, so a reader that does not know it fails instead of using it as the result.
 */
import { decodeMessage } from "./message-codec.ts";
import { type CompletionNotification, MessageType, type SignalNotification } from "./message.ts";

/** What code can learn about a result without reading it, through `typeof` and `Array.isArray`. */
export type OmittedShape = "object" | "array" | "function";
export type OmittedResult = { readonly shape: OmittedShape; readonly reason: string };

const PREFIX = "holdfast: omitted ";
const FORMAT = /^holdfast: omitted (object|array|function): (.*)\.$/s;
/** No JSON text ends with a period, so one comparison rules out an ordinary result. */
export const OMITTED_RESULT_LAST_BYTE = 0x2e;

/**
 * The step's completion id follows. The SDK records a void result when code reads the omitted result. The engine records the value
 * that an operator supplies, and the SDK records the value of a repeated step.
 */
export const OMITTED_RESULT_NOTE_PREFIX = "omitted result of step ";

/** The SDK records this note when a read pauses the invocation early enough for `resume` to repeat the step. */
export const STEP_REPETITION_NOTE_SUBJECT = "repetition of steps";

export function encodeOmittedResult({ shape, reason }: OmittedResult): Uint8Array {
  return new TextEncoder().encode(`${PREFIX}${shape}: ${reason}.`);
}

/** Returns undefined for any other value. */
export function decodeOmittedResult(bytes: Uint8Array | undefined): OmittedResult | undefined {
  if (bytes?.at(-1) !== OMITTED_RESULT_LAST_BYTE || bytes[0] !== PREFIX.charCodeAt(0)) return undefined;
  const [, shape, reason] = FORMAT.exec(new TextDecoder().decode(bytes)) ?? [];
  return reason === undefined ? undefined : { shape: shape as OmittedShape, reason };
}

/** Returns the completion ids of the steps whose recorded result is omitted, even if an operator has supplied it since. */
export function omittedResultIds(
  journal: ReadonlyArray<{ readonly type: number; readonly body: Uint8Array }>,
): number[] {
  const ids: number[] = [];
  for (let index = 0; index < journal.length; index++) {
    const entry = journal[index];
    // The value is the last field of a completion.
    if (entry?.type !== MessageType.RunCompletion) continue;
    if (entry.body[entry.body.length - 1] !== OMITTED_RESULT_LAST_BYTE) continue;
    const { completionId, result } = decodeMessage(entry.type, entry.body) as CompletionNotification;
    if (result.kind === "value" && decodeOmittedResult(result.value) !== undefined) ids.push(completionId);
  }
  return ids;
}

/** Returns undefined unless the signal records a value that replaces an omitted result. */
export function suppliedResult({
  note,
  result,
}: SignalNotification): { readonly completionId: number; readonly value: Uint8Array } | undefined {
  if (result.kind !== "value" || note?.subject.startsWith(OMITTED_RESULT_NOTE_PREFIX) !== true)
    return undefined;
  return { completionId: Number(note.subject.slice(OMITTED_RESULT_NOTE_PREFIX.length)), value: result.value };
}

export const NO_OMITTED_RESULTS_MESSAGE =
  "The journal has an omitted step result, which this SDK cannot replay. Resume the invocation on a deployment with a current Holdfast SDK";
