/**
 * Wraps an in-process `node:inspector` session. Because the session runs on the same thread, responses and pause events
 * arrive synchronously, before `post` returns.
 */
import { PauseWatchdog, type WorkerThreads } from "./pause-watchdog.ts";

/** The inspector's reference to an object, or its copy of a primitive value. */
export interface RemoteObject {
  readonly objectId?: string;
  readonly value?: unknown;
  readonly unserializableValue?: string;
}

export interface Property {
  readonly name: string;
  readonly value?: RemoteObject;
}

interface Response {
  readonly result?: RemoteObject;
  readonly internalProperties?: readonly Property[];
  readonly privateProperties?: readonly Property[];
}

type PauseListener = (event: { readonly params: { readonly callFrames: never } }) => void;

interface Session {
  connect(): void;
  post(method: string, parameters: object, callback: (error: unknown, response: Response) => void): void;
  once(event: "Debugger.paused", listener: PauseListener): void;
  off(event: "Debugger.paused", listener: PauseListener): void;
}

interface Builtins {
  getBuiltinModule(name: "node:inspector"): {
    readonly Session: new () => Session;
    url(): string | undefined;
  };
  getBuiltinModule(name: "node:worker_threads"): WorkerThreads;
  getBuiltinModule(name: "node:util"): { readonly types: Pick<Inspector, "isProxy"> };
  getBuiltinModule(name: "node:timers"): {
    setTimeout(callback: () => void, ms: number): { unref(): Timer };
  };
}

interface Timer {
  refresh(): void;
}

const GROUP = "holdfast-scopes";
/**
 * How long the debugger stays enabled after its last use, in milliseconds. Enabling the debugger takes time proportional to
 * the amount of loaded code, so it stays enabled across consecutive replay checks. It is then disabled, because V8 does not
 * use its compilation cache while the debugger is enabled.
 */
const DEBUGGER_IDLE_MS = 5_000;

/** Throws on runtimes other than Node, and when the inspector is disabled. */
export function systemInspector(): Inspector {
  // Deno would block the process with a permission prompt.
  if ("Deno" in globalThis) throw new Error("the inspector is not used on Deno");
  return new Inspector((globalThis as unknown as { process: Builtins }).process);
}

export class Inspector {
  readonly isProxy: (value: unknown) => boolean;
  readonly #builtins: Builtins;
  readonly #session: Session;
  /** A container for passing values between this code and the inspector. */
  readonly #box: { value?: unknown } = {};
  readonly #boxId: string | undefined;
  /** Set while the debugger is enabled. */
  #enabled: { readonly idleTimer: Timer; readonly watchdog: PauseWatchdog } | undefined = undefined;

  constructor(builtins: Builtins) {
    this.#builtins = builtins;
    this.isProxy = builtins.getBuiltinModule("node:util").types.isProxy;
    this.#session = new (builtins.getBuiltinModule("node:inspector").Session)();
    this.#session.connect();
    // Expose the box as a global just long enough for the inspector to get a reference to it.
    Reflect.set(globalThis, Symbol.for(GROUP), this.#box);
    const expression = `globalThis[Symbol.for("${GROUP}")]`;
    this.#boxId = this.#post("Runtime.evaluate", { expression }).result?.objectId;
    Reflect.deleteProperty(globalThis, Symbol.for(GROUP));
  }

  /** The references in `properties` are valid only until `read` returns. */
  inspect<Result>(object: unknown, read: (properties: Response) => Result): Result {
    this.#box.value = object;
    const { objectId } = this.#exchange({}) ?? {};
    try {
      const options = { objectId, ownProperties: true, nonIndexedPropertiesOnly: true };
      return read(this.#post("Runtime.getProperties", options));
    } finally {
      this.#post("Runtime.releaseObjectGroup", { objectGroup: GROUP });
      this.#box.value = undefined;
    }
  }

  /** Must be called inside `inspect`, which releases the references that this method creates. */
  valueOf({ objectId, value, unserializableValue }: RemoteObject = {}): unknown {
    if (objectId === undefined && unserializableValue === undefined) return value;
    this.#exchange(objectId === undefined ? { unserializableValue } : { objectId });
    return this.#box.value;
  }

  /**
   * Pauses, calls `read` with the stack frames, and resumes, all synchronously. At other times the session skips all pauses,
   * so a `debugger` statement in user code cannot stop the process. Returns undefined if it is not safe to pause.
   */
  whilePaused<Result>(read: (frames: never) => Result): Result | undefined {
    // Do not pause if an external debugger may be attached, because that debugger would keep the process paused until its
    // user resumes it. Also do not pause in a worker, because the watchdog can connect only to the main thread.
    if (this.#builtins.getBuiltinModule("node:inspector").url() !== undefined) return undefined;
    if (!this.#builtins.getBuiltinModule("node:worker_threads").isMainThread) return undefined;
    const watchdog = this.#enableDebugger();
    if (!watchdog.allowsPause) return undefined;
    let result: Result | undefined = undefined;
    const listener: PauseListener = ({ params }) => {
      try {
        result = read(params.callFrames);
      } finally {
        watchdog.arm();
        this.#post("Debugger.resume", {});
      }
    };
    this.#session.once("Debugger.paused", listener);
    this.#post("Debugger.setSkipAllPauses", { skip: false });
    // Evaluate the statement from a string, because a minifier would remove it from this file.
    this.#post("Runtime.evaluate", { expression: "debugger" });
    watchdog.disarm();
    this.#post("Debugger.setSkipAllPauses", { skip: true });
    this.#session.off("Debugger.paused", listener);
    return result;
  }

  #enableDebugger(): PauseWatchdog {
    if (this.#enabled !== undefined) {
      this.#enabled.idleTimer.refresh();
      return this.#enabled.watchdog;
    }
    const watchdog = new PauseWatchdog(this.#builtins.getBuiltinModule("node:worker_threads"));
    this.#post("Debugger.enable", { maxScriptsCacheSize: 0 });
    this.#post("Debugger.setSkipAllPauses", { skip: true });
    const disable = (): void => {
      this.#enabled = undefined;
      this.#post("Debugger.disable", {});
      watchdog.stop();
    };
    const timers = this.#builtins.getBuiltinModule("node:timers");
    this.#enabled = { idleTimer: timers.setTimeout(disable, DEBUGGER_IDLE_MS).unref(), watchdog };
    return watchdog;
  }

  /** Stores `value` in the box, and returns a reference to the previous value. */
  #exchange(value: object): RemoteObject | undefined {
    return this.#post("Runtime.callFunctionOn", {
      objectId: this.#boxId,
      functionDeclaration: "function (value) { const old = this.value; this.value = value; return old; }",
      arguments: [value],
      objectGroup: GROUP,
    }).result;
  }

  #post(method: string, parameters: object): Response {
    let response: Response = {};
    this.#session.post(method, parameters, (_error, result) => (response = result ?? {}));
    return response;
  }
}
