/**
 * Detects `new Date()` without replacing `Date`, because libraries compare types with `=== Date`. The global becomes a getter
 * that returns the same constructor, and the source line shows how the reference is used. The getter exists only while a
 * handler's code is running, because fake timers and spies require a data property.
 */
import type { StackFrame } from "./call-site.ts";

interface BuiltinModules {
  readonly "node:fs": { readonly readFileSync: (path: string, encoding: "utf8") => string };
  readonly "node:v8": {
    readonly promiseHooks: { createHook(hooks: Record<"before" | "after", () => void>): () => void };
  };
}

const runtime = globalThis as unknown as {
  readonly process?: {
    getBuiltinModule?<Name extends keyof BuiltinModules>(name: Name): BuiltinModules[Name] | undefined;
  };
};

// Capture the function, because a call to a test's mock would consume one of its results.
const readFileSync = runtime.process?.getBuiltinModule?.("node:fs")?.readFileSync;

/** Matches `Date` and the character after it, or empty parentheses. */
const REFERENCE = /(new )?\bDate\b(\(\)|.?)/g;

export class DateReferenceWatcher {
  readonly #accessor: PropertyDescriptor & { readonly get: () => unknown };
  readonly #removeHooks: (() => void) | undefined;
  /** The data property that the getter last replaced. It is kept, because other code may have copied the getter. */
  #replaced: PropertyDescriptor = {};
  #isEntered = false;

  constructor(isInHandler: () => boolean, onReference: (entry: object) => void) {
    const get = (): unknown => {
      const value: unknown = this.#replaced.value;
      onReference(get);
      return value;
    };
    const set = (value: DateConstructor): void => {
      Reflect.defineProperty(globalThis, "Date", { ...this.#replaced, value });
    };
    // In a `vm` context, which Jest uses, an omitted attribute becomes false instead of keeping its value.
    this.#accessor = { get, set, configurable: true };
    try {
      this.#removeHooks = runtime.process?.getBuiltinModule?.("node:v8")?.promiseHooks.createHook({
        before: () => (isInHandler() ? this.enter() : undefined),
        after: () => void this.leave(),
      });
    } catch {
      // Without promise hooks, at most the code before the handler's first `await` is watched.
    }
  }

  enter(): void {
    const descriptor = Object.getOwnPropertyDescriptor(globalThis, "Date");
    if (descriptor?.writable !== true || descriptor.configurable !== true) return;
    this.#replaced = descriptor;
    this.#isEntered = Reflect.defineProperty(globalThis, "Date", this.#accessor);
  }

  /** Restores the data property. Returns true if the getter was installed. */
  leave(): boolean {
    if (!this.#isEntered) return false;
    this.#isEntered = false;
    const current: { readonly get?: unknown } = Object.getOwnPropertyDescriptor(globalThis, "Date") ?? {};
    return current.get === this.#accessor.get && Reflect.defineProperty(globalThis, "Date", this.#replaced);
  }

  close(): void {
    this.leave();
    this.#removeHooks?.();
  }
}

/** Returns true if the reference at `frame` calls `Date` without arguments. A frame can point to the start of its statement. */
export function createsCurrentDate({ file, line, column }: StackFrame): boolean {
  try {
    const source = readFileSync?.(file, "utf8") ?? "";
    const references = [...(source.split("\n")[line - 1] ?? "").matchAll(REFERENCE)];
    const [, keyword, next] = references.find((match) => match.index + match[0].length > column) ?? [];
    return next === "()" || (keyword !== undefined && next !== "(");
  } catch {
    return false; // The code does not come from a readable file.
  }
}
