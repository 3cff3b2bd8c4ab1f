/**
 * Warns when a handler gets a rounded integer in its input. The call proceeds: many inputs have a 64-bit id that the handler never
 * reads, and in-flight invocations must replay with the values that they had.
 */

import { decodeValue, roundedInteger, roundedIntegerMessage } from "@holdfast/protocol";

import type { Log } from "../context.ts";
import type { Session } from "../replay/session.ts";

const warnedHandlers = new WeakSet<object>();

export function warnOfRoundedInput(
  { environment, isReplaying }: Session,
  handler: object,
  input: Uint8Array,
  context: { readonly log: Log },
): void {
  // Another codec may keep every digit.
  if (isReplaying || environment.codec.decode !== decodeValue || warnedHandlers.has(handler)) return;
  const rounded = roundedInteger(input);
  if (rounded === undefined) return;
  warnedHandlers.add(handler);
  context.log.warn(`${roundedIntegerMessage("The input", rounded)} This is logged once for each handler.`);
}
