/**
 * Collects the values that the completed steps of a trial take from the handler's variables. The journal holds only the name and the
 * result of a step, so a replay cannot notice that the new code has another item of a loop or another id in hand. A comparison with
 * the same values of the current code can.
 */
import { MessageType, type EngineMessage, type StepValues } from "@holdfast/protocol";

import { withoutComments } from "../definition/since-names.ts";
import { hash32 } from "../replay/hash.ts";
import type { Scope, ScopeReader } from "./closure-scopes.ts";

/** These limits bound the time of a trial and the size of its verdict. */
const STEPS_MAX = 50;
const VALUES_PER_STEP_MAX = 50;
const VISITS_PER_STEP_MAX = 500;
const FUNCTIONS_PER_STEP_MAX = 4;
const PATH_LENGTH_MAX = 80;
const TEXT_LENGTH_MAX = 10_000;

const STRING_LITERAL = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\.)*`/gs;
const PLACEHOLDER = /\$\{[^}]*/g;
/** A variable and the fields that follow it, such as `order.address?.zip`. */
const REFERENCE = /(?<![\p{L}\d_$]|[^.]\.)[\p{L}_$][\p{L}\d_$]*(?:\??\.[\p{L}_$][\p{L}\d_$]*)*/gu;
const GLOBAL_SCOPES: ReadonlySet<string> = new Set(["Global", "Script"]);
const utf8 = new TextEncoder();

export class StepValueCollector {
  readonly #reader: () => ScopeReader | undefined;
  readonly #handler: object;
  /** For each step name, whether its first, second, … step has a result in the journal. */
  readonly #completed = new Map<string, boolean[]>();
  readonly #calls = new Map<string, number>();
  /** Texts of functions that have been read, and that call no other local function. */
  readonly #read = new Set<string>();
  readonly #steps: StepValues[] = [];
  #reads = 0;
  #isUnreadable = false;

  /** `reader` returns undefined if the values cannot or must not be read. */
  constructor(reader: () => ScopeReader | undefined, handler: object, journal: readonly EngineMessage[]) {
    this.#reader = reader;
    this.#handler = handler;
    const results = new Set(
      journal.flatMap((entry) => (entry.type === MessageType.RunCompletion ? [entry.completionId] : [])),
    );
    for (const entry of journal) {
      if (entry.type !== MessageType.Run) continue;
      const steps = this.#completed.get(entry.name ?? "") ?? [];
      this.#completed.set(entry.name ?? "", steps);
      steps.push(results.has(entry.completionId));
    }
  }

  /** Undefined if there is nothing to compare. */
  get values(): readonly StepValues[] | "unreadable" | undefined {
    if (this.#isUnreadable) return "unreadable";
    return this.#steps.length === 0 ? undefined : this.#steps;
  }

  /** Call for each step that the handler starts. A step without a result is skipped, because a fix is meant to change its values. */
  add(name: string, fn: unknown): void {
    const index = this.#calls.get(name) ?? 0;
    this.#calls.set(name, index + 1);
    const completed = this.#completed.get(name);
    if (completed?.[index] !== true || this.#reads >= STEPS_MAX) return;
    const text = textOf(fn);
    // In a loop that gives each step its own name, the replay already compares the items.
    if (completed.length === 1 && this.#read.has(text)) return;
    const reader = this.#reader();
    if (reader === undefined) {
      this.#isUnreadable = true;
      return;
    }
    this.#reads += 1;
    const values = new CapturedValues(reader, localScopesFor(this.#handler, reader), fn);
    if (values.functions.size === 1) this.#read.add(text);
    if (values.hashes.size > 0) this.#steps.push({ name, index, hashes: [...values.hashes] });
  }
}

type LocalScopes = (fn: unknown) => readonly Scope[];

const localScopes = new WeakMap<object, LocalScopes>();

/** Leaves out modules and the scopes around the handler. They hold configuration and clients, which differ from one process to the next. */
function localScopesFor(handler: object, reader: ScopeReader): LocalScopes {
  const known = localScopes.get(handler);
  if (known !== undefined) return known;
  const around = reader.scopesOf(handler).filter(({ description }) => !GLOBAL_SCOPES.has(description));
  const shared = new Set(around.map(signatureOf));
  // The scope of a CommonJS module is that of a function without a name.
  const moduleScope = around.at(-1)?.description === "Closure" ? "Closure" : "Module";
  const local: LocalScopes = (fn) => {
    const scopes = reader.scopesOf(fn).filter(({ description }) => !GLOBAL_SCOPES.has(description));
    if ([moduleScope, "Module"].includes(scopes.at(-1)?.description ?? "")) scopes.pop();
    return scopes.filter((scope) => !shared.has(signatureOf(scope)));
  };
  localScopes.set(handler, local);
  return local;
}

function signatureOf({ description, object }: Scope): string {
  return `${description} ${Object.keys(object).join()}`;
}

function textOf(fn: unknown): string {
  return Function.prototype.toString.call(fn);
}

/** The primitive values behind the references in a function's text. Reading them runs no getter and no trap of a proxy. */
class CapturedValues {
  /** By path, such as "item.sku". */
  readonly hashes = new Map<string, number>();
  /** The step's function, and the local functions that it refers to. */
  readonly functions = new Set<unknown>();
  readonly #reader: ScopeReader;
  #visits = 0;

  constructor(reader: ScopeReader, scopesOf: LocalScopes, step: unknown) {
    this.#reader = reader;
    // The loop also visits the functions that `#follow` adds.
    for (const fn of this.functions.add(step)) {
      const scopes = scopesOf(fn);
      const found = referencesIn(textOf(fn)).flatMap(([variable = "", ...fields]) => {
        const scope = scopes.find(({ object }) => Object.hasOwn(object, variable));
        return scope === undefined ? [] : [this.#follow(variable, scope.object[variable], fields)];
      });
      this.#addBreadthFirst(found);
    }
  }

  #follow(path: string, value: unknown, [field, ...rest]: readonly string[]): Entry {
    if (this.#reader.isProxy(value)) return [path, undefined];
    if (typeof value === "function" && this.functions.size < FUNCTIONS_PER_STEP_MAX)
      this.functions.add(value);
    if (field === undefined || typeof value !== "object" || value === null) return [path, value];
    const own = Object.getOwnPropertyDescriptor(value, field);
    // A method, as in `items.map(…)`, may use all of the value.
    if (own === undefined && field in value) return [path, value];
    return this.#follow(`${path}.${field}`, own?.value, rest);
  }

  /** Breadth first, so that one large object does not use up the limits. */
  #addBreadthFirst(queue: Entry[]): void {
    for (const [path, value] of queue) {
      if (this.hashes.size >= VALUES_PER_STEP_MAX || (this.#visits += 1) > VISITS_PER_STEP_MAX) return;
      if (path.length > PATH_LENGTH_MAX || this.#reader.isProxy(value)) continue;
      const text = primitiveText(value);
      if (text === undefined) queue.push(...partsOf(path, value));
      else if (!this.hashes.has(path)) this.hashes.set(path, hash32(utf8.encode(text)));
    }
  }
}

type Entry = readonly [path: string, value: unknown];

function referencesIn(text: string): string[][] {
  const code = withoutComments(text).replaceAll(STRING_LITERAL, (literal) =>
    literal.startsWith("`") ? ` ${literal.match(PLACEHOLDER)?.join(" ") ?? ""} ` : " ",
  );
  return Array.from(new Set(code.match(REFERENCE)), (reference) => reference.split(/\??\./));
}

function primitiveText(value: unknown): string | undefined {
  if (typeof value === "string") return `${value.length}"${value.slice(0, TEXT_LENGTH_MAX)}`;
  if (value instanceof Date) return value.toJSON() ?? "invalid date";
  const isPrimitive = value === null || ["number", "boolean", "bigint"].includes(typeof value);
  return isPrimitive ? String(value) : undefined;
}

/** The first items or fields of plain data. Instances of other classes are clients, loggers and the like. */
function partsOf(path: string, value: unknown): Entry[] {
  if (typeof value !== "object" || value === null) return [];
  const parts: Entry[] = [];
  if (Array.isArray(value) || value instanceof Set || value instanceof Map) {
    for (const item of value as Iterable<unknown>)
      if (parts.push([`${path}[${parts.length}]`, item]) === VALUES_PER_STEP_MAX) break;
  } else if ([Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null)) {
    for (const field of Object.keys(value).slice(0, VALUES_PER_STEP_MAX))
      parts.push([`${path}.${field}`, Object.getOwnPropertyDescriptor(value, field)?.value]);
  }
  return parts;
}
