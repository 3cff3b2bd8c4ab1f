/**
 * Collects the values that completed steps capture from the handler's variables during a replay check. The journal stores
 * only the name and result of a step, so a replay cannot detect that the new code would pass a different loop item or id.
 * Comparing these values with those of the current code does detect it.
 */
import { MessageType, type EngineMessage, type Outlook, type StepValues } from "@holdfast/protocol";

import { CapturedValues } from "./captured-values.ts";
import { valueIn, type Scope, type ScopeReader } from "./closure-scopes.ts";
import { referencesIn } from "./source-text.ts";

/** These limits bound the duration of a replay check and the size of its verdict. */
const STEPS_MAX = 50;
/**
 * The maximum number of variables copied in one replay check. Copying this many takes about 40 ms. Each read copies every
 * variable in a function's enclosing scopes, and a bundled app has thousands.
 */
const COPIED_VARIABLES_MAX = 50_000;
/** The fixed cost of a read, expressed as a number of variables. */
const READ_COST = 400;
const WRAPPED_FUNCTIONS_MAX = 6;

/**
 * Maps each class instance to the first replay check that encountered it. An instance that two checks encounter belongs to
 * the process, not to an invocation.
 */
const firstTrials = new WeakMap<object, symbol>();

export class StepValueCollector {
  readonly #reader: () => ScopeReader | undefined;
  readonly #handler: object;
  readonly #id = Symbol();
  /** For each step name, whether each occurrence of the step has a result in the journal. */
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
   * Call for each step that the handler starts. A step without a result is skipped, because a bug fix may legitimately
   * change its values. Never throws, because the handler would receive the error from `ctx.run`.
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
    if (reader === undefined) return undefined;
    try {
      const around = surroundings.get(this.#handler) ?? new Surroundings(reader, this.#handler);
      surroundings.set(this.#handler, around);
      const localScopesOf = (each: unknown): readonly Scope[] => {
        this.#copiedVariables += READ_COST + around.variables;
        return around.localOf(reader.scopesOf(each));
      };
      const isShared = (instance: object): boolean => {
        if (!firstTrials.has(instance)) firstTrials.set(instance, this.#id);
        return firstTrials.get(instance) !== this.#id;
      };
      const { hashes, isPartial } = new CapturedValues({ reader, localScopesOf, isShared }, fn);
      this.#hasUnreadSteps ||= isPartial;
      return hashes;
    } catch {
      // A user-defined iterator or `toJSON` can throw. The report then counts the invocation as not compared.
      return undefined;
    }
  }
}

const surroundings = new WeakMap<object, Surroundings>();

/**
 * The scopes that enclose a handler and its wrappers. They contain configuration and clients, which differ between
 * processes.
 */
class Surroundings {
  /** The largest number of variables in the scopes that enclose the handler or one of its wrappers. */
  readonly variables: number = 0;
  readonly #shared: Array<{ readonly signature: string; readonly functions: readonly unknown[] }> = [];
  /**
   * The V8 scope descriptions that identify a module's scope. The scope of a CommonJS module appears as the scope of an
   * anonymous function.
   */
  readonly #modules = new Set(["Module"]);

  constructor(reader: ScopeReader, handler: object) {
    const functions = new Set<unknown>([handler]);
    for (const fn of functions) {
      const all = reader.scopesOf(fn);
      const scopes = all.filter(isNotGlobal);
      // A bound function exposes no scopes. Its target is usually a method, and a method's scope has a name. An unnamed
      // closure scope can therefore be treated as the module's scope.
      if (all.length === 0 || scopes.at(-1)?.description === "Closure") this.#modules.add("Closure");
      const variables = scopes.reduce((sum, { object }) => sum + Object.keys(object).length, 0);
      this.variables = Math.max(this.variables, variables);
      const inner = this.#withoutModule(scopes);
      for (const scope of inner)
        this.#shared.push({ signature: signatureOf(scope), functions: functionsIn(scope) });
      for (const [variable = ""] of referencesIn(fn)) {
        const scope = inner.find(({ object }) => Object.hasOwn(object, variable));
        const value = scope && valueIn(scope, variable);
        if (typeof value === "function" && functions.size < WRAPPED_FUNCTIONS_MAX) functions.add(value);
      }
    }
  }

  /** Returns the scopes that belong to an invocation. */
  localOf(scopes: readonly Scope[]): readonly Scope[] {
    return this.#withoutModule(scopes.filter(isNotGlobal)).filter((scope) => !this.#isShared(scope));
  }

  #withoutModule(scopes: readonly Scope[]): readonly Scope[] {
    return this.#modules.has(scopes.at(-1)?.description ?? "") ? scopes.slice(0, -1) : scopes;
  }

  /**
   * Returns true if the scope encloses the handler. Scopes are copies, so they are compared by their variable names and by
   * the functions that they hold. Variable names alone are not enough, because the same wrapper function may wrap both a
   * step and the handler.
   */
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
