/** Recognizes a repeated call whose sender has another version of the input's struct. */
import { decodeMessage, MessageType, type InputCommand } from "@holdfast/protocol";

import { hashJson } from "../../json-hash.ts";
import type { HandlerTarget, Invocation } from "../../rows.ts";
import { canonicalStructText, structInputSchema } from "../../struct-values.ts";
import type { Tables } from "../../tables/tables.ts";

/** Returns the input schema of the handler's current deployment, or undefined if inputs must match exactly. */
export function currentStructSchema(
  tables: Tables,
  target: Pick<HandlerTarget, "service" | "handler">,
): unknown {
  if (!tables.hasBehavior("structInputs")) return undefined;
  const deployment = tables.service(target.service)?.deployment ?? "";
  return structInputSchema(tables.deployments.get(deployment)?.manifest, target);
}

/** Call this if the hashes differ. It needs the invocation's input, so it returns false once the journal has expired. */
export function hasSameStructInput(tables: Tables, row: Readonly<Invocation>, input: Uint8Array): boolean {
  const schema = currentStructSchema(tables, row.target);
  const text = canonicalStructText(schema, input);
  const [first] = text === undefined ? [] : tables.journal(row, 1);
  if (first === undefined) return false;
  const { value } = decodeMessage(MessageType.Input, first.body) as InputCommand;
  // The key of a restart with an edited input still refers to the original input.
  return canonicalStructText(schema, value) === text && hashJson(value) === row.inputHash;
}
