/**
 * Reads the variables that a function has captured. JavaScript has no reflection for that, so this uses an in-process session of
 * `node:inspector`, which opens no port and does not pause the process. One read costs 0.3 ms or more, so only trials use it.
 */

/** A copy of the variables of one block or function call. `description` is V8's name for it, such as "Closure (charge)" or "Module". */
export interface Scope {
  readonly description: string;
  readonly object: Readonly<Record<string, unknown>>;
}

export interface ScopeReader {
  /** Innermost first. Empty for a bound or native function. */
  scopesOf(fn: unknown): readonly Scope[];
  isProxy(value: unknown): boolean;
}

interface RemoteObject {
  readonly objectId?: string;
}

interface Response {
  readonly result?: RemoteObject;
  readonly internalProperties?: ReadonlyArray<{ readonly name: string; readonly value?: RemoteObject }>;
}

interface InspectorSession {
  connect(): void;
  post(method: string, parameters: object, callback: (error: unknown, response: Response) => void): void;
}

interface Builtins {
  getBuiltinModule(name: "node:inspector"): { readonly Session: new () => InspectorSession };
  getBuiltinModule(name: "node:util"): { readonly types: Pick<ScopeReader, "isProxy"> };
}

const GROUP = "holdfast-scopes";
let shared: { readonly reader: ScopeReader | undefined } | undefined;

/** Undefined on other runtimes than Node, and where the inspector is disabled. */
export function systemScopeReader(): ScopeReader | undefined {
  return (shared ??= { reader: connect() }).reader;
}

function connect(): ScopeReader | undefined {
  // Deno would stop the process to ask for a permission.
  if ("Deno" in globalThis) return undefined;
  try {
    const reader = inspectorReader((globalThis as unknown as { process: Builtins }).process);
    // Some runtimes have the module, but do not expose scopes.
    return reader.scopesOf(connect).length > 0 ? reader : undefined;
  } catch {
    // The verdict then says that the values were not compared.
    return undefined;
  }
}

function inspectorReader(process: Builtins): ScopeReader {
  const session = new (process.getBuiltinModule("node:inspector").Session)();
  session.connect();
  // A session in the same thread responds before `post` returns.
  const post = (method: string, parameters: object): Response => {
    let response: Response = {};
    session.post(`Runtime.${method}`, parameters, (_error, result) => (response = result ?? {}));
    return response;
  };
  // Values pass between this code and the inspector through `box`. It is a global only until the inspector has a reference to it.
  const box: { value?: unknown } = {};
  Reflect.set(globalThis, Symbol.for(GROUP), box);
  const { objectId } = post("evaluate", { expression: `globalThis[Symbol.for("${GROUP}")]` }).result ?? {};
  Reflect.deleteProperty(globalThis, Symbol.for(GROUP));
  const exchange = (value: RemoteObject = {}): RemoteObject | undefined =>
    post("callFunctionOn", {
      objectId,
      functionDeclaration: "function (value) { const old = this.value; this.value = value; return old; }",
      arguments: [{ objectId: value.objectId }],
      objectGroup: GROUP,
    }).result;
  return {
    isProxy: process.getBuiltinModule("node:util").types.isProxy,
    scopesOf(fn): readonly Scope[] {
      box.value = fn;
      const { internalProperties } = post("getProperties", { ...exchange(), ownProperties: true });
      exchange(internalProperties?.find(({ name }) => name === "[[Scopes]]")?.value);
      post("releaseObjectGroup", { objectGroup: GROUP });
      const scopes = box.value;
      box.value = undefined;
      return Array.isArray(scopes) ? Array.from(scopes as Scope[]) : [];
    },
  };
}
