/** Prints handler results in their stored form, which is JSON. */
import { escapeLine, stringifyExactJson, type ValuePreview } from "@holdfast/protocol";

import type { CliOutput } from "./output.ts";

/** Prints a value as JSON. An absent value prints nothing, or `null` with --json. */
export function printValue(out: CliOutput, value: unknown): void {
  if (out.isJson) out.print(stringifyExactJson(value ?? null));
  else if (value !== undefined) out.printText(stringifyExactJson(value, 2));
}

/** Formats a value preview on one line. */
export function formatValuePreview({ bytes, json, text, base64, truncated }: ValuePreview): string {
  if (json !== undefined) return escapeLine(stringifyExactJson(json));
  if (bytes === 0) return "nothing";
  const beginning = text ?? base64;
  if (beginning === undefined) return `${bytes} bytes`;
  return escapeLine(beginning) + (truncated === true ? `… (${bytes} bytes)` : "");
}
