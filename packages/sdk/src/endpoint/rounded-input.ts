/**
 * Warns when a handler's input contains an integer that was rounded. The call still proceeds, because many inputs have a
 * 64-bit id that the handler never reads, and in-flight invocations must replay with their original values.
 */

import { decodeValue, findRoundedInteger, roundedIntegerMessage } from "@holdfast/protocol";

import type { Log } from "../context.ts";
import type { Session } from "../replay/session.ts";

const warnedHandlers = new WeakSet<object>();

export function warnOfRoundedInput(
  { environment, isReplaying }: Session,
  handler: object,
  input: Uint8Array,
  context: { readonly log: Log },
): void {
  // A custom codec may preserve every digit.
  if (isReplaying || environment.codec.decode !== decodeValue || warnedHandlers.has(handler)) return;
  const rounded = findRoundedInteger(input);
  if (rounded === undefined) return;
  warnedHandlers.add(handler);
  context.log.warn(`${roundedIntegerMessage("The input", rounded)} This is logged once for each handler.`);
}
