/** Describes the differences between the model and the product, using readable names. */

import {
  toObjectRowKey,
  type Effect,
  type ObjectRef,
  type ApplyOutcome,
  type Tables,
} from "@holdfast/engine";

import { objectName } from "../object-name.ts";
import { ANY_TEXT, resultText, textOf } from "./formatting.ts";
import type { ModelEffect } from "./model-state.ts";
import type { Model, ModelOutcome } from "./model.ts";
import type { ModelMessage } from "./partition-state.ts";
import { readMessage } from "./receive.ts";
import { startedText } from "./start-text.ts";
import { inputOf } from "./submit.ts";
import {
  entryText,
  viewInvocation,
  viewModel,
  viewObject,
  viewObjectRow,
  viewPartition,
  viewPartitionRows,
  viewRow,
  viewTables,
  type Fields,
} from "./view.ts";

export type Difference = {
  /** The subject, such as "invocation inv_1…", "object cart/ada" or "outcome of cancel". */
  readonly of: string;
  /** The field, such as "status", "lock holder" or "journal[3]". */
  readonly field: string;
  readonly model: string;
  readonly product: string;
};

export function describeDifference({ of, field, model, product }: Difference): string {
  return `${of}, ${field}: the model has ${model}, but the product has ${product}`;
}

const NOTHING: Fields = new Map();
const ABSENT = "nothing";

/** Compares the entire model with the entire contents of the tables. */
export function compare(model: Model, tables: Tables): Difference[] {
  const expected = viewModel(model.state);
  const found = viewTables(tables);
  const names = new Set([...expected.keys(), ...found.keys()]);
  return [...names].flatMap((name) => compareFields(name, expected.get(name), found.get(name)));
}

export function compareInvocation(model: Model, tables: Tables, id: string): Difference[] {
  const expected = model.state.invocations.get(id);
  const row = tables.invocations.get(id);
  return compareFields(
    `invocation ${id}`,
    expected === undefined ? undefined : viewInvocation(model.state, expected),
    row === undefined ? undefined : viewRow(tables, row),
  );
}

export function compareObject(model: Model, tables: Tables, address: ObjectRef): Difference[] {
  const [name, key] = [objectName(address), toObjectRowKey(address)];
  const expected = model.state.objects.get(name);
  const row = tables.objects.get(key);
  return compareFields(
    `object ${name}`,
    expected === undefined ? undefined : viewObject(expected),
    row === undefined ? undefined : viewObjectRow(tables, key, row),
  );
}

/** Compares the placement, the links and the deferred tasks. */
export function comparePartition(model: Model, tables: Tables): Difference[] {
  return compareFields("partition", viewPartition(model.state), viewPartitionRows(tables));
}

/** Compares the messages that the last record appended to the outboxes, including their numbers. */
export function compareMessages(model: Model, effects: readonly Effect[], tables: Tables): Difference[] {
  const expected = model.state.sent.map(
    ({ to, number, message }) => [`message ${number} to partition ${to}`, outboxText(message)] as const,
  );
  const found = effects.flatMap((effect) => {
    if (effect.kind !== "send-messages") return [];
    const [to, number] = [effect.to, effect.tail - 1];
    const message = readMessage(tables.partitions.message(to, number));
    return [[`message ${number} to partition ${to}`, outboxText(message)] as const];
  });
  return compareFields("outbox", new Map(expected), new Map(found));
}

/** Decodes the input of a failure handler, because the model does not predict the wording of its failure. */
function outboxText(message: ModelMessage): string {
  if (message.kind !== "invoke" || message.source.kind !== "failure") return textOf(message);
  return textOf({ ...message, bytes: inputOf(message.bytes) });
}

function compareFields(of: string, model: Fields = NOTHING, product: Fields = NOTHING): Difference[] {
  const differences: Difference[] = [];
  for (const field of new Set([...model.keys(), ...product.keys()])) {
    const expected = model.get(field);
    const found = product.get(field);
    if (isSame(expected, found)) continue;
    differences.push({ of, field, model: show(expected), product: show(found) });
  }
  return differences;
}

type Field = ReturnType<Fields["get"]>;

/** Compares two field values. For a time, the product's value must lie within the window that the model allows. */
function isSame(expected: Field, found: Field): boolean {
  if (typeof expected !== "object" || typeof found !== "object") return isSameText(expected, found);
  return found[0] >= expected[0] && found[1] <= expected[1];
}

/** Compares two strings. Where the model does not know the exact wording, it compares only the prefix and the suffix. */
function isSameText(expected: Field, found: Field): boolean {
  if (typeof expected !== "string" || typeof found !== "string") return expected === found;
  const [before = "", behind] = expected.split(ANY_TEXT);
  if (behind === undefined) return expected === found;
  return found.startsWith(before) && found.slice(before.length).endsWith(behind);
}

function show(field: Field): string {
  if (field === undefined) return ABSENT;
  if (typeof field === "string") return field === "" ? '""' : field;
  return field[0] === field[1] ? String(field[0]) : `${field[0]} to ${field[1]}`;
}

export function compareOutcomes(kind: string, expected: ModelOutcome, found: ApplyOutcome): Difference[] {
  const model = outcomeText(expected);
  const product = outcomeText(found);
  return isSameText(model, product) ? [] : [{ of: `outcome of ${kind}`, field: "answer", model, product }];
}

function outcomeText(outcome: ModelOutcome | ApplyOutcome): string {
  if (!outcome.ok) return `refused ${outcome.code}`;
  const { detail } = outcome;
  if (detail === undefined) return "ok";
  const {
    hadFailed,
    wasPaused,
    id,
    existed,
    result,
    removed,
    pending,
    unchanged,
    notes,
    version,
    rules,
    leftOut,
    started,
  } = detail;
  const shown = {
    hadFailed,
    wasPaused,
    id,
    existed,
    removed,
    pending,
    unchanged,
    notes: notes?.length,
    version,
    rules,
    leftOut,
  };
  return `ok ${textOf({ ...shown, started })} ${result === undefined ? "" : resultText(result)}`;
}

/**
 * Compares, in order, the messages that are sent to each invocation's callers and handler. Timer effects are skipped,
 * because timers are compared as table rows. `compareMessages` compares the messages to other partitions.
 */
export function compareEffects(expected: readonly ModelEffect[], found: readonly Effect[]): Difference[] {
  const model = byInvocation(expected);
  const product = byInvocation(found.flatMap(toModelEffects));
  return [...new Set([...model.keys(), ...product.keys()])].flatMap((id) => {
    const [ours, theirs] = [model.get(id) ?? [], product.get(id) ?? []];
    const at = ours.findIndex((told, index) => !isSameText(told, theirs[index]));
    const index = at < 0 ? ours.length : at;
    if (ours.length === theirs.length && at < 0) return [];
    const show = (told: readonly string[]): string => told[index] ?? ABSENT;
    return [{ of: `invocation ${id}`, field: `effect ${index}`, model: show(ours), product: show(theirs) }];
  });
}

function byInvocation(effects: readonly ModelEffect[]): Map<string, string[]> {
  const told = new Map<string, string[]>();
  for (const effect of effects) told.set(effect.id, [...(told.get(effect.id) ?? []), effect.told]);
  return told;
}

function toModelEffects(effect: Effect): ModelEffect[] {
  if (effect.kind === "stream-written")
    return [{ id: effect.key, told: `written ${effect.createdAt} ${effect.next}` }];
  const told = effectText(effect);
  return told === undefined || !("id" in effect) ? [] : [{ id: effect.id, told }];
}

function effectText(effect: Effect): string | undefined {
  switch (effect.kind) {
    case "start-attempt": {
      const { attempt, deployment, start } = effect;
      const { knownEntries, retryCount, stepFailures: steps, state, recordedOn } = start;
      return `start ${startedText({ attempt, deployment, knownEntries, retryCount, steps, state, recordedOn })}`;
    }
    case "deliver":
      return `deliver ${effect.attempt} ${entryText(effect.entry)}`;
    case "ack-run":
      return `ack ${effect.attempt} ${effect.completionId}`;
    case "abort-attempt":
      return `abort ${effect.attempt}`;
    case "completed":
      return `completed ${resultText(effect.result)}`;
    case "set-timer":
    case "clear-timer":
    case "deployments-changed":
    case "stream-written":
    case "send-messages":
      return undefined;
  }
}
