/** Inputs that differ only in zero or removed struct fields are equal. */
import { canonicalStructText, hashJson, structInputSchema } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { ModelInvocation, ModelState } from "./model-state.ts";
import { serviceOf } from "./services.ts";

export function structSchemaOf(
  state: ModelState,
  target: { readonly service: string; readonly handler: string },
): unknown {
  return structInputSchema(
    state.deployments.get(serviceOf(state, target.service)?.deployment ?? "")?.manifest,
    target,
  );
}

export function inputFieldsOf(state: ModelState, known: ModelInvocation): string | undefined {
  const first = known.journal[0]?.message;
  if (first?.type !== MessageType.Input || hashJson(first.value) !== known.inputHash) return undefined;
  return canonicalStructText(structSchemaOf(state, known.target), first.value);
}

export function hasSameFields(state: ModelState, known: ModelInvocation, input: Uint8Array): boolean {
  const old = inputFieldsOf(state, known) ?? known.inputFields;
  return old !== undefined && old === canonicalStructText(structSchemaOf(state, known.target), input);
}
