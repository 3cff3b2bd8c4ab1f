/**
 * Decodes the input of a scheduled run. The engine has no codec, so this input is never encrypted. Two kinds of input are
 * safe to accept unencrypted, because the sender cannot control their content: an empty input, and an input that is declared
 * in the handler's own schedule.
 */
import { decodeValue, SCHEDULE_HEADER, scheduleJson, type InputCommand } from "@holdfast/protocol";

import type { DefinedHandler } from "../definition/definition.ts";
import { UnencryptedValueError } from "../errors.ts";

/** `decode` reads the input with the codec. */
export function decodeScheduledInput(
  handler: DefinedHandler,
  input: InputCommand,
  decode: () => unknown,
): unknown {
  // Callers cannot forge this header, because the ingress strips it from their requests.
  if (!input.headers.some(([name]) => name === SCHEDULE_HEADER)) return decode();
  if (input.value.length === 0) return undefined;
  try {
    return decode();
  } catch (error) {
    if (error instanceof UnencryptedValueError && isDeclared(handler, input.value))
      return decodeValue(input.value);
    throw error;
  }
}

function isDeclared({ options }: DefinedHandler, bytes: Uint8Array): boolean {
  const text = new TextDecoder().decode(bytes);
  return [options.schedule ?? []]
    .flat()
    .some((schedule) => JSON.stringify(scheduleJson(schedule).input) === text);
}
