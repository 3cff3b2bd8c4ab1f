/**
 * Reads a function's captured variables, its `this`, and private fields. JavaScript has no reflection for these, so this
 * module uses an in-process `node:inspector` session, which opens no port. Each read takes at least 0.3 ms, so only replay
 * checks use it.
 */
import { systemInspector, type Inspector, type Property, type RemoteObject } from "./inspector.ts";

/** A copy of the variables of one block or function call. `description` is V8's name for it, such as "Closure (charge)" or "Module". */
export interface Scope {
  readonly description: string;
  readonly object: Readonly<Record<string, unknown>>;
}

/** The result of `target.bind(receiver, ...values)`. */
export interface Binding {
  readonly target: unknown;
  readonly receiver: unknown;
  readonly values: unknown;
}

interface Location {
  readonly scriptId: string;
  readonly lineNumber: number;
  readonly columnNumber: number;
}

interface CallFrame {
  readonly this: RemoteObject;
  readonly scopeChain: ReadonlyArray<{
    readonly type: string;
    readonly startLocation?: Location;
    readonly endLocation?: Location;
  }>;
}

let shared: { readonly reader: ScopeReader | undefined } | undefined;

/** Returns undefined on runtimes other than Node, and when the inspector is disabled. */
export function systemScopeReader(): ScopeReader | undefined {
  return (shared ??= { reader: connect() }).reader;
}

function connect(): ScopeReader | undefined {
  try {
    const reader = new ScopeReader(systemInspector());
    // Some runtimes have the module, but do not expose scopes.
    return reader.scopesOf(connect).length > 0 ? reader : undefined;
  } catch {
    // Without a reader, the verdict reports that the values were not compared.
    return undefined;
  }
}

export class ScopeReader {
  readonly isProxy: (value: unknown) => boolean;
  readonly #inspector: Inspector;

  constructor(inspector: Inspector) {
    this.#inspector = inspector;
    this.isProxy = inspector.isProxy;
  }

  /** Returns the scopes, innermost first. The list is empty for a bound or native function. */
  scopesOf(fn: unknown): readonly Scope[] {
    const scopes = this.#inspector.inspect(fn, ({ internalProperties }) =>
      this.#valueOf(internalProperties, "[[Scopes]]"),
    );
    return Array.isArray(scopes) ? Array.from(scopes as Scope[]) : [];
  }

  /** Returns undefined unless the function was created with `bind`. */
  bindingOf(fn: unknown): Binding | undefined {
    return this.#inspector.inspect(fn, ({ internalProperties }) => {
      const [target, receiver, values] = ["[[TargetFunction]]", "[[BoundThis]]", "[[BoundArgs]]"].map(
        (name) => this.#valueOf(internalProperties, name),
      );
      return target === undefined ? undefined : { target, receiver, values };
    });
  }

  /** Returns the private fields by name, such as "#id". Private methods and getters are excluded. */
  privateFieldsOf(instance: object): ReadonlyMap<string, unknown> {
    return this.#inspector.inspect(instance, ({ privateProperties = [] }) => {
      const fields = privateProperties.filter(({ value }) => value !== undefined);
      return new Map(fields.map(({ name, value }) => [name, this.#inspector.valueOf(value)]));
    });
  }

  /**
   * Returns the `this` of an arrow function. V8 omits it from the function's scopes and exposes it only in the frames of a
   * paused stack. The stack must therefore contain either the method that created the function, or a method of an object
   * that stores the function in a field.
   */
  lexicalThisOf(fn: unknown): object | undefined {
    const inspector = this.#inspector;
    return inspector.inspect(fn, ({ internalProperties = [] }) => {
      const location = internalProperties.find(({ name }) => name === "[[FunctionLocation]]")?.value?.value;
      return inspector.whilePaused((frames: readonly CallFrame[]) => {
        const creator = frames.find((frame) => encloses(frame, location as Location | undefined));
        for (const frame of creator === undefined ? frames : [creator]) {
          const receiver = inspector.valueOf(frame.this);
          if (typeof receiver !== "object" || receiver === null || this.isProxy(receiver)) continue;
          const fields = Object.values(Object.getOwnPropertyDescriptors(receiver));
          if (frame === creator || fields.some(({ value }) => value === fn)) return receiver;
        }
        return undefined;
      });
    });
  }

  #valueOf(properties: readonly Property[] | undefined, name: string): unknown {
    return this.#inspector.valueOf(properties?.find((property) => property.name === name)?.value);
  }
}

function encloses({ scopeChain }: CallFrame, location: Location | undefined): boolean {
  const { startLocation: start, endLocation: end } = scopeChain.find(({ type }) => type === "local") ?? {};
  if (start === undefined || end === undefined || start.scriptId !== location?.scriptId) return false;
  const compare = (a: Location, b: Location): number =>
    a.lineNumber - b.lineNumber || a.columnNumber - b.columnNumber;
  return compare(start, location) < 0 && compare(location, end) < 0;
}

export function valueIn({ object }: Scope, variable: string): unknown {
  try {
    return object[variable];
  } catch {
    // The variable is not initialized yet, for example because it receives the step's result.
    return undefined;
  }
}
