/** Recognizes a repeated call whose sender has another version of the input's struct. */
import { decodeMessage, MessageType, type InputCommand } from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import { hashJson } from "../../json-hash.ts";
import type { HandlerTarget, Invocation } from "../../rows.ts";
import { canonicalStructText, structInputSchema } from "../../struct-values.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "./apply-context.ts";

/** Returns the input schema of the handler's current deployment, or undefined if inputs must match exactly. */
export function currentStructSchema(
  tables: Tables,
  target: Pick<HandlerTarget, "service" | "handler">,
): unknown {
  if (!tables.hasBehavior("structInputs")) return undefined;
  const deployment = tables.service(target.service)?.deployment ?? "";
  return structInputSchema(tables.deployments.get(deployment)?.manifest, target);
}

/** Call this if the hashes of the JSON differ. */
export function hasSameStructInput(tables: Tables, row: Readonly<Invocation>, input: Uint8Array): boolean {
  const text = canonicalStructText(currentStructSchema(tables, row.target), input);
  return (
    text !== undefined && hashText(text) === (hashStructInput(tables, row) ?? row.extras?.structInputHash)
  );
}

/** Call this when an invocation completes, if its idempotency key outlives its journal. */
export function retainStructInputHash(tables: Tables, row: Invocation): void {
  const structInputHash = hashStructInput(tables, row);
  if (structInputHash !== undefined) setExtras(row, { structInputHash });
}

function hashStructInput(tables: Tables, row: Readonly<Invocation>): number | undefined {
  const schema = currentStructSchema(tables, row.target);
  const [first] = schema === undefined ? [] : tables.journal(row, 1);
  if (first === undefined) return undefined;
  const { value } = decodeMessage(MessageType.Input, first.body) as InputCommand;
  const text = canonicalStructText(schema, value);
  // The key of a restart with an edited input still refers to the original input.
  return text !== undefined && hashJson(value) === row.inputHash ? hashText(text) : undefined;
}
