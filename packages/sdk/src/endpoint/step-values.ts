/**
 * Collects the values that the completed steps of a trial take from the handler's variables. The journal holds only the name and the
 * result of a step, so a replay cannot notice that the new code has another item of a loop or another id in hand. A comparison with
 * the same values of the current code can.
 */
import { MessageType, type EngineMessage, type Outlook, type StepValues } from "@holdfast/protocol";

import { withoutComments } from "../definition/since-names.ts";
import { hash32 } from "../replay/hash.ts";
import type { Scope, ScopeReader } from "./closure-scopes.ts";

/** These limits bound the time of a trial and the size of its verdict. */
const STEPS_MAX = 50;
/** A read copies every variable around a function, and a bundle has thousands. This many take about 40 ms. */
const COPIED_VARIABLES_MAX = 50_000;
/** The fixed cost of a read, as a number of variables. */
const READ_COST = 400;
const WRAPPED_FUNCTIONS_MAX = 6;
const VALUES_PER_STEP_MAX = 50;
const VISITS_PER_STEP_MAX = 500;
const FUNCTIONS_PER_STEP_MAX = 4;
const PATH_LENGTH_MAX = 80;
const TEXT_LENGTH_MAX = 10_000;

const STRING_LITERAL = /"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\.)*`/gs;
const PLACEHOLDER = /\$\{[^}]*/g;
/** A variable and the fields that follow it, such as `order.address?.zip`. */
const REFERENCE = /(?<![\p{L}\d_$]|[^.]\.)[\p{L}_$][\p{L}\d_$]*(?:\??\.[\p{L}_$][\p{L}\d_$]*)*/gu;
const utf8 = new TextEncoder();

export class StepValueCollector {
  readonly #reader: () => ScopeReader | undefined;
  readonly #handler: object;
  /** For each step name, whether its first, second, … step has a result in the journal. */
  readonly #completed = new Map<string, boolean[]>();
  readonly #calls = new Map<string, number>();
  readonly #steps: StepValues[] = [];
  #stepsRead = 0;
  #copiedVariables = 0;
  #hasUnreadSteps = false;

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

  /** Empty if there is nothing to compare. */
  get found(): Pick<Outlook, "stepValues" | "hasUnreadSteps"> {
    if (this.#steps.length === 0) return this.#hasUnreadSteps ? { stepValues: "unreadable" } : {};
    return { stepValues: this.#steps, ...(this.#hasUnreadSteps && { hasUnreadSteps: true }) };
  }

  /**
   * Call for each step that the handler starts. A step without a result is skipped, because a fix is meant to change its values.
   * Never throws: the handler would get the error from `ctx.run`.
   */
  add(name: string, fn: unknown): void {
    const index = this.#calls.get(name) ?? 0;
    this.#calls.set(name, index + 1);
    if (this.#completed.get(name)?.[index] !== true) return;
    const hashes = this.#hashesOf(fn);
    if (hashes === undefined) this.#hasUnreadSteps = true;
    else if (hashes.size > 0) this.#steps.push({ name, index, hashes: [...hashes] });
  }

  #hashesOf(fn: unknown): ReadonlyMap<string, number> | undefined {
    if ((this.#stepsRead += 1) > STEPS_MAX || this.#copiedVariables >= COPIED_VARIABLES_MAX) return undefined;
    const reader = this.#reader();
    // A bound function does not show its arguments.
    if (reader === undefined || textOf(fn).endsWith("[native code] }")) return undefined;
    try {
      const around = surroundings.get(this.#handler) ?? new Surroundings(reader, this.#handler);
      surroundings.set(this.#handler, around);
      const localScopesOf = (each: unknown): readonly Scope[] => {
        this.#copiedVariables += READ_COST + around.variables;
        return around.localOf(reader.scopesOf(each));
      };
      const { hashes, usesThis } = new CapturedValues(reader, localScopesOf, fn);
      this.#hasUnreadSteps ||= usesThis;
      return hashes;
    } catch {
      // A subclass of Array, Map, Set or Date can run the user's code. The report counts the invocation as not compared.
      return undefined;
    }
  }
}

const surroundings = new WeakMap<object, Surroundings>();

/** The scopes around a handler and its wrappers. They hold configuration and clients, which differ from one process to the next. */
class Surroundings {
  /** The largest number of variables around the handler or one of its wrappers. */
  readonly variables: number = 0;
  readonly #shared: Array<{ readonly signature: string; readonly functions: readonly unknown[] }> = [];
  /** The scope of a CommonJS module is that of a function without a name. */
  readonly #modules = new Set(["Module"]);

  constructor(reader: ScopeReader, handler: object) {
    const functions = new Set<unknown>([handler]);
    for (const fn of functions) {
      const all = reader.scopesOf(fn);
      const scopes = all.filter(isNotGlobal);
      // A bound function shows no scopes. It is usually a method, whose own scope has a name.
      if (all.length === 0 || scopes.at(-1)?.description === "Closure") this.#modules.add("Closure");
      const variables = scopes.reduce((sum, { object }) => sum + Object.keys(object).length, 0);
      this.variables = Math.max(this.variables, variables);
      const inner = this.#withoutModule(scopes);
      for (const scope of inner)
        this.#shared.push({ signature: signatureOf(scope), functions: functionsIn(scope) });
      for (const [variable = ""] of referencesIn(textOf(fn))) {
        const scope = inner.find(({ object }) => Object.hasOwn(object, variable));
        const value = scope && valueIn(scope, variable);
        if (typeof value === "function" && functions.size < WRAPPED_FUNCTIONS_MAX) functions.add(value);
      }
    }
  }

  /** The scopes that belong to an invocation. */
  localOf(scopes: readonly Scope[]): readonly Scope[] {
    return this.#withoutModule(scopes.filter(isNotGlobal)).filter((scope) => !this.#isShared(scope));
  }

  #withoutModule(scopes: readonly Scope[]): readonly Scope[] {
    return this.#modules.has(scopes.at(-1)?.description ?? "") ? scopes.slice(0, -1) : scopes;
  }

  /** A scope is a copy and has no identity. Its functions tell a wrapper of a step from the same wrapper of the handler. */
  #isShared(scope: Scope): boolean {
    const own = signatureOf(scope);
    return this.#shared.some(({ signature, functions }) => {
      if (signature !== own) return false;
      const current = new Set(functionsIn(scope));
      return functions.every((fn) => current.has(fn));
    });
  }
}

function isNotGlobal({ description }: Scope): boolean {
  return description !== "Global" && description !== "Script";
}

function signatureOf({ description, object }: Scope): string {
  return `${description} ${Object.keys(object).join()}`;
}

function functionsIn(scope: Scope): unknown[] {
  return Object.keys(scope.object)
    .map((variable) => valueIn(scope, variable))
    .filter((value) => typeof value === "function");
}

function valueIn({ object }: Scope, variable: string): unknown {
  try {
    return object[variable];
  } catch {
    // The variable is not initialized yet, such as the one that gets the step's result.
    return undefined;
  }
}

function textOf(fn: unknown): string {
  return Function.prototype.toString.call(fn);
}

/** The primitive values behind the references in a function's text. Reading them runs no getter and no trap of a proxy. */
class CapturedValues {
  /** By path, such as "item.sku". */
  readonly hashes = new Map<string, number>();
  /** The inspector does not show `this`, so its fields are missing from `hashes`. */
  readonly usesThis: boolean = false;
  /** The step's function, and the local functions that it refers to. */
  readonly #functions = new Set<unknown>();
  readonly #reader: ScopeReader;
  #visits = 0;

  constructor(reader: ScopeReader, scopesOf: (fn: unknown) => readonly Scope[], step: unknown) {
    this.#reader = reader;
    // The loop also visits the functions that `#follow` adds.
    for (const fn of this.#functions.add(step)) {
      const scopes = scopesOf(fn);
      const references = referencesIn(textOf(fn));
      this.usesThis ||= references.some(([variable]) => variable === "this");
      const found = references.flatMap(([variable = "", ...fields]) => {
        const scope = scopes.find(({ object }) => Object.hasOwn(object, variable));
        return scope === undefined ? [] : [this.#follow(variable, valueIn(scope, variable), fields)];
      });
      this.#addBreadthFirst(found);
    }
  }

  #follow(path: string, value: unknown, [field, ...rest]: readonly string[]): Entry {
    if (this.#reader.isProxy(value)) return [path, undefined];
    if (typeof value === "function" && this.#functions.size < FUNCTIONS_PER_STEP_MAX)
      this.#functions.add(value);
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
