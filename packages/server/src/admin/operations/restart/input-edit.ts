/**
 * Represents the edited input of a restart: its new value, its differences from the old input, and the recorded commands
 * that those differences affect.
 */
import { isDeepStrictEqual } from "node:util";

import type { Invocation, Tables } from "@holdfast/engine";
import {
  countNoun,
  decodeMessage,
  EVENTS_HEADER,
  HoldfastError,
  isJsonObject,
  encodeEventBatch,
  MessageType,
  decodeEventBatch,
  type EventMetadata,
  type InputCommand,
  normalizeJsonNumber,
  encodeMessage,
  formatJsonPath,
  isRawJsonNumber,
  isSameJson,
  truncateText,
  type RestartInputChange,
} from "@holdfast/protocol";

import {
  toEncodedValue,
  truncateForList,
  checkEncodedInput,
  invalidRequest,
  sdkTakesLargeNumbers,
} from "../../../base/index.ts";
import type { ActionRequest } from "../invocations/action-request.ts";
import { stepHasSideEffect, stepLabel, type Step } from "../journal/journal-step.ts";
import { applyMergePatch, tryParseExactJson } from "../values/json-edit.ts";
import { checkLargeNumbers } from "../values/large-numbers.ts";

const CHANGES_MAX = 20;
const VALUE_LENGTH_MAX = 100;

/** `field` is the value's property name in the object that contains it. */
type Value = { readonly field: string | undefined; readonly value: unknown };
/**
 * The innermost list that contains a value. `moved` holds the list's strings and numbers that may have been reordered rather
 * than changed.
 */
type List = { readonly path: readonly string[]; readonly moved: ReadonlySet<string> };

export class RestartInputEdit {
  /** The encoded Input command. */
  readonly command: Uint8Array;
  /** The first changes, up to `CHANGES_MAX`. */
  readonly changes: RestartInputChange[] = [];
  /** The old values that have changed, and the objects and lists that contained them. */
  readonly #outdated: Value[] = [];
  /**
   * The strings and numbers of the old input that the edit changed. Each map key is the value split into lowercase words and
   * joined with spaces.
   */
  readonly #gone = new Map<string, string>();
  #wordsMax = 0;
  /**
   * The path of a list or object whose items may now be processed in a different order, because they were reordered or
   * because the edit may enable or disable an item.
   */
  #shifted: string | undefined;
  readonly #movesEvents: boolean;

  /**
   * Returns undefined if the request has no edit, or if the edit changes nothing. Throws if the handler's schema is certain
   * to reject the new input.
   */
  static of(
    tables: Tables,
    row: Readonly<Invocation>,
    { input, patch }: ActionRequest,
    deployment: string | undefined,
    requested = row,
  ): RestartInputEdit | undefined {
    const [entry] = input === undefined && patch === undefined ? [] : tables.journal(row, 1);
    if (entry === undefined) return undefined;
    const old = decodeMessage(MessageType.Input, entry.body) as InputCommand;
    const batch = editContinuedBatch(tables, old, { input, patch }, requested);
    const before = batch?.before ?? tryParseExactJson(old.value);
    if (batch === undefined && input === undefined && !isJsonObject(before))
      throw new HoldfastError("input-not-patchable", { invocationId: row.id });
    const after = batch?.after ?? (input === undefined ? applyMergePatch(before, patch) : input);
    if (isDeepStrictEqual(before, after)) return undefined;
    const { json: value, oversized } = toEncodedValue(after);
    const { service, handler } = row.target;
    checkLargeNumbers(tables, service, oversized, [old.value]);
    const acceptsLarge = sdkTakesLargeNumbers(tables, service);
    if (input !== undefined || !acceptsLarge) rejectRoundedByClient(before, after, acceptsLarge);
    const certain = tables.deployments
      .get(deployment ?? "")
      ?.manifest.services.find(({ name }) => name === service)
      ?.handlers.find(({ name }) => name === handler)?.certain?.input;
    // The replacement for an encrypted input may also be encrypted, in which case only the handler can validate it.
    if (!(Array.isArray(before) && Array.isArray(after)))
      checkEncodedInput(value, { what: { service, handler }, certain });
    return new RestartInputEdit(
      encodeMessage(batch?.command ?? { ...old, value }),
      before,
      after,
      batch?.movesEvents,
    );
  }

  private constructor(command: Uint8Array, before: unknown, after: unknown, movesEvents = false) {
    this.command = command;
    this.#movesEvents = movesEvents;
    this.#compare([], before, after);
  }

  #compare(path: readonly string[], before: unknown, after: unknown, list?: List): void {
    if (isDeepStrictEqual(before, after)) return;
    // A new notation of the same number is listed as a change, but does not outdate any step.
    const outdated = isSameJson(before, after) ? undefined : before;
    if (outdated !== undefined) this.#outdated.push({ field: path.at(-1), value: outdated });
    const areLists = Array.isArray(before) && Array.isArray(after);
    if (areLists || (isJsonObject(before) && isJsonObject(after))) {
      const [old, now] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
      const isShifted = areLists ? hasShifted(before, after) : hasShifted([...old.keys()], [...now.keys()]);
      if (isShifted) this.#shifted ??= formatJsonPath(path);
      const inner = areLists ? { path, moved: new Set(isShifted ? eachJsonScalar(after) : []) } : list;
      for (const name of new Set([...old.keys(), ...now.keys()]))
        this.#compare([...path, name], old.get(name), now.get(name), inner);
      return;
    }
    if (list !== undefined && (typeof before === "boolean" || typeof after === "boolean"))
      this.#shifted ??= formatJsonPath(list.path);
    for (const value of eachJsonScalar(outdated)) {
      if (list?.moved.has(value) === true) continue;
      const words = wordsOf(value);
      this.#gone.set(words.join(" "), value);
      this.#wordsMax = Math.max(this.#wordsMax, words.length);
    }
    if (this.changes.length < CHANGES_MAX) {
      this.changes.push({
        path: formatJsonPath(path),
        ...(before === undefined ? {} : { before: formatValue(before) }),
        ...(after === undefined ? {} : { after: formatValue(after) }),
      });
    }
  }

  /**
   * Returns an old input value that the edit changed and that appears in the step's name, or in the call's key, idempotency
   * key or scope. The restart would use a different name. Returns undefined if there is no such value.
   */
  oldValueInNameOf({ command }: Step): string | undefined {
    const names =
      "parameter" in command
        ? [command.key, command.idempotencyKey, command.scope]
        : [
            command.name,
            "key" in command ? command.key : undefined,
            "id" in command ? command.id : undefined,
          ];
    for (const words of names.map((name) => wordsOf(name ?? ""))) {
      for (let from = 0; from < words.length; from++) {
        for (let to = from + 1; to <= Math.min(words.length, from + this.#wordsMax); to++) {
          const value = this.#gone.get(words.slice(from, to).join(" "));
          if (value !== undefined) return formatValue(value);
        }
      }
    }
    return undefined;
  }

  /**
   * Returns true if the command contains an old input value that the edit changed, so the handler would now issue a
   * different command. This check misses values that the handler derives from the old value. In that case, the replay
   * detects the mismatch and pauses the invocation before anything is executed.
   */
  isPassedOnBy(step: Step): boolean {
    const { command, index } = step;
    if (index === 0) return false;
    if (this.oldValueInNameOf(step) !== undefined) return true;
    if (command.type === MessageType.GetEagerState) return false;
    const holder = "result" in command ? command.result : command;
    const bytes = "parameter" in holder ? holder.parameter : "value" in holder ? holder.value : undefined;
    const values = ("items" in command ? command.items : [bytes]).flatMap((each) =>
      each instanceof Uint8Array ? [...eachValue({ field: undefined, value: tryParseExactJson(each) })] : [],
    );
    // Match a number or a boolean only under the same field name, because such values often coincide by chance.
    const isSame = (old: Value, { field, value }: Value): boolean =>
      (isSameJson(old.value, value) || (isRawJsonNumber(old.value) && Number(old.value.rawJSON) === value)) &&
      (field === undefined ||
        field === old.field ||
        typeof value === "string" ||
        typeof value === "object") &&
      ((value !== null && value !== "") || field === old.field);
    return values.some((each) => this.#outdated.some((old) => isSame(old, each)));
  }

  /**
   * Returns a reason if the restart could confuse two steps. Steps with the same name are distinguished by order, so if list
   * items were reordered, one step would get another's result or key. `steps` lists all steps of the invocation.
   * `isTakenOver` returns true if the restart keeps a step's result or key.
   */
  whyMixedUp(steps: readonly Step[], isTakenOver: (step: Step) => boolean): string | undefined {
    const moved = this.#movesEvents ? steps.filter(stepHasSideEffect).find(isTakenOver) : undefined;
    if (moved !== undefined)
      return `removing an event moves the later events of the batch, so one of them could get the result or key of ${stepLabel(moved)}. Change the event's payload instead`;
    if (this.#shifted === undefined) return undefined;
    const namesakes = Map.groupBy(steps.filter(stepHasSideEffect), stepLabel);
    const [name] = [...namesakes].find(([, same]) => same.length > 1 && same.some(isTakenOver)) ?? [];
    return name === undefined
      ? undefined
      : `the edit may reorder the items of ${this.#shifted}, and only its position distinguishes ${name} from others with the same name`;
  }
}

/**
 * Rejects a new unsafe integer in the form that JavaScript writes, because the client may have rounded a 64-bit ID. If the
 * service accepts large numbers, rejects only the rounded form of a number in the old input.
 */
function rejectRoundedByClient(before: unknown, after: unknown, acceptsLarge: boolean): void {
  const old = new Set(Array.from(eachValue({ field: undefined, value: before }), ({ value }) => value));
  const rounded = new Set([...old].filter(isRawJsonNumber).map(({ rawJSON }) => Number(rawJSON)));
  for (const { field, value } of eachValue({ field: undefined, value: after })) {
    if (!Number.isInteger(value) || Number.isSafeInteger(value) || old.has(value)) continue;
    if (!acceptsLarge || rounded.has(value as number))
      throw invalidRequest(
        `${field === undefined ? "the input" : formatValue(field)} is a large number that may have been rounded in transit. To preserve it, patch only the other fields`,
      );
  }
}

/**
 * Returns true if items have changed position. Changing items in place, appending items and removing them from the end do
 * not count.
 */
function hasShifted(before: readonly unknown[], after: readonly unknown[]): boolean {
  const [old, now] = [before.map(comparableText), after.map(comparableText)];
  const known = new Set(old);
  return now.some(
    (item, at) => at < old.length && item !== old[at] && (old.length !== now.length || known.has(item)),
  );
}

function comparableText(item: unknown): string {
  return JSON.stringify(item, (_, value: unknown) =>
    isRawJsonNumber(value) ? normalizeJsonNumber(value) : value,
  );
}

/** Yields the strings and numbers at any depth, as they would appear in a name. A handler may write 2.50 as 2.5. */
export function* eachJsonScalar(root: unknown): Generator<string> {
  for (const { value } of eachValue({ field: undefined, value: root })) {
    if (typeof value === "string") yield value;
    else if (typeof value === "number") yield String(value);
    else if (isRawJsonNumber(value)) yield* [value.rawJSON, String(Number(value.rawJSON))];
  }
}

function wordsOf(text: string): readonly string[] {
  return text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
}

function* eachValue(root: Value): Generator<Value> {
  yield root;
  if (!isJsonObject(root.value) && !Array.isArray(root.value)) return;
  for (const [field, value] of Object.entries(root.value)) yield* eachValue({ field, value });
}

function formatValue(value: unknown): string {
  return truncateText(JSON.stringify(value), VALUE_LENGTH_MAX);
}

// Edits a batch of events. The input has the payloads and a header has their keys and IDs, so both must change together.

const HINT = `Address the events by index, starting at 0. For example, --patch '{"0":{"cents":100},"2":null}' changes the first event and removes the third.`;

type Edit = { readonly input?: unknown; readonly patch?: Readonly<Record<string, unknown>> | undefined };

type BatchEdit = {
  readonly command: InputCommand;
  /** The payloads by their old indexes. A payload that is not JSON appears as a base64 string. */
  readonly before: readonly unknown[];
  /** The payload of a removed event is undefined. */
  readonly after: readonly unknown[];
  /** True if a removal changes the index of another event. */
  readonly movesEvents: boolean;
};

/** Returns undefined if the input is not a batch. Payloads that the edit does not change keep their bytes. */
function editBatch(old: InputCommand, edit: Edit): BatchEdit | undefined {
  const at = old.headers.findIndex(([name]) => name === EVENTS_HEADER);
  const events = JSON.parse(old.headers[at]?.[1] ?? "[]") as EventMetadata[];
  if (events[0]?.[3] === undefined) return undefined;
  const values = valuesOf(old.value, events);
  const before = values.map((value) => {
    const payload = value.length === 0 ? null : tryParseExactJson(value);
    return payload === undefined ? Buffer.from(value).toString("base64") : payload;
  });
  const after = editedPayloads(before, edit);
  if (after.length !== events.length && (edit.input !== undefined || edit.patch !== undefined))
    throw invalidBatchEdit(
      `the input is a batch of ${countNoun(events.length, "event")}, so its replacement must be an array of that length`,
    );
  const remaining = events.flatMap(([name, key, id], index) => {
    if (after[index] === undefined) return [];
    const unchanged = isDeepStrictEqual(before[index], after[index]) ? values[index] : undefined;
    const value = unchanged ?? toEncodedValue(after[index]).json;
    return { index, value, event: [name, key, id, value.length] };
  });
  if (remaining.length === 0) throw invalidBatchEdit("the patch removes every event of the batch");
  const headers = old.headers.with(at, [EVENTS_HEADER, JSON.stringify(remaining.map(({ event }) => event))]);
  const command = { ...old, headers, value: encodeEventBatch(remaining.map(({ value }) => value)) };
  return { command, before, after, movesEvents: remaining.some(({ index }, now) => index !== now) };
}

/**
 * Edits the batch of the invocation that a restart continues. The indexes refer to `requested`, the invocation that the
 * operator named. If an earlier restart has removed events, only the same edit is accepted, and it changes nothing.
 */
function editContinuedBatch(
  tables: Tables,
  old: InputCommand,
  edit: Edit,
  requested: Readonly<Invocation>,
): BatchEdit | undefined {
  const current = editBatch(old, {});
  if (current === undefined) return undefined;
  const [entry] = tables.journal(requested, 1);
  const edited = entry && editBatch(decodeMessage(MessageType.Input, entry.body) as InputCommand, edit);
  if (edited?.before.length === current.before.length) return editBatch(old, edit);
  if (isDeepStrictEqual(edited?.command, current.command)) return current;
  throw new HoldfastError(
    "restart-unsupported",
    {
      invocationId: requested.id,
      reason: "it was already restarted, and the indexes of its events may have changed",
    },
    { hint: "Apply the edit to its newest restart, with the indexes of that batch." },
  );
}

function valuesOf(input: Uint8Array, events: readonly EventMetadata[]): readonly Uint8Array[] {
  const lengths = events.map(([, , , bytes = 0]) => bytes);
  // Older servers edited the input without updating the lengths in the header.
  return (
    decodeEventBatch(input, lengths) ??
    [tryParseExactJson(input) ?? []].flat().map((item) => toEncodedValue(item).json)
  );
}

function editedPayloads(before: readonly unknown[], { input, patch = {} }: Edit): readonly unknown[] {
  if (input !== undefined) return Array.isArray(input) ? input : [];
  const after = [...before];
  for (const [field, change] of Object.entries(patch)) {
    const index = Number(field);
    if (!/^(0|[1-9]\d*)$/.test(field) || index >= before.length)
      throw invalidBatchEdit(
        `"${truncateForList(field)}" is not an index in this batch of ${countNoun(before.length, "event")}`,
      );
    // A merge would silently drop the other fields of an encrypted payload.
    if (isJsonObject(change) && !isJsonObject(before[index]))
      throw invalidBatchEdit(
        `event ${index} of the batch is encrypted or is not a JSON object. Remove it, or replace the whole input`,
      );
    after[index] = change === null ? undefined : applyMergePatch(before[index], change);
  }
  return after;
}

function invalidBatchEdit(reason: string): HoldfastError {
  return new HoldfastError("request-invalid", { reason }, { hint: HINT });
}
