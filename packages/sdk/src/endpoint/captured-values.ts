/**
 * Hashes the primitive values that the source of a step function refers to. It follows local functions, methods and getters
 * by reading their source. The only user code that it runs is `toJSON` and collection iterators.
 */
import { HandlerContext } from "../context/handler-context.ts";
import { HandlerLog } from "../context/log.ts";
import { DurableNamedPromise } from "../context/named-promise.ts";
import { StateOfKey } from "../context/state.ts";
import { hash32 } from "../replay/hash.ts";
import { valueIn, type Scope, type ScopeReader } from "./closure-scopes.ts";
import { referencesIn, textOf } from "./source-text.ts";

/** These limits bound the duration of a replay check and the size of its verdict. */
const VALUES_MAX = 50;
const VISITS_MAX = 500;
const FUNCTIONS_MAX = 4;
const METHODS_MAX = 20;
/** Limits the number of class instances, because reading an instance's private fields needs an inspector call. */
const INSTANCES_MAX = 10;
const PATH_LENGTH_MAX = 80;
const TEXT_LENGTH_MAX = 10_000;

/** The fields of these classes contain replay or runtime state, not the handler's values. */
const OPAQUE_CLASSES = [HandlerContext, HandlerLog, StateOfKey, DurableNamedPromise, Promise, Error];
const utf8 = new TextEncoder();

export interface Sources {
  readonly reader: ScopeReader;
  /** Returns the scopes of a function that belong to the invocation. */
  readonly localScopesOf: (fn: unknown) => readonly Scope[];
  /** Returns true for a process-wide instance, such as a client, whose configuration differs between processes. */
  readonly isShared: (instance: object) => boolean;
}

type Entry = readonly [path: string, value: unknown];
type Use = { readonly hasKnownThis: boolean };

export class CapturedValues {
  /** Hashes by path, such as "item.sku". */
  readonly hashes: Map<string, number> = new Map();
  /**
   * True if the hashes may be incomplete. Either a function's `this` could not be found, or the traversal may have reached
   * its limits on class instances before hashing other values.
   */
  isPartial: boolean = false;
  readonly #sources: Sources;
  /** The step's function, and the local functions that it refers to. */
  readonly #functions = new Map<unknown, Use>();
  /**
   * The paths of the methods and getters whose source has already been scanned. The path of `super.save` is
   * "this.super.save".
   */
  readonly #methods = new Set<string>();
  readonly #privateFields = new Map<object, ReadonlyMap<string, unknown>>();
  #visits = 0;

  constructor(sources: Sources, step: unknown) {
    this.#sources = sources;
    this.#addFunction(step, { hasKnownThis: false });
    // The loop also visits the functions that `#follow` adds.
    for (const [fn, use] of this.#functions) this.#addBreadthFirst(this.#entriesOf(fn, use));
  }

  #addFunction(fn: unknown, use: Use): void {
    if (this.#functions.size < FUNCTIONS_MAX && !this.#functions.has(fn)) this.#functions.set(fn, use);
  }

  #entriesOf(fn: unknown, { hasKnownThis }: Use): Entry[] {
    const { reader, localScopesOf } = this.#sources;
    const binding = isNative(fn) ? reader.bindingOf(fn) : undefined;
    const target = binding?.target ?? fn;
    const scopes = localScopesOf(target);
    const references = referencesIn(target);
    const entries = references.flatMap(([variable = "", ...fields]) => {
      const scope = scopes.find(({ object }) => Object.hasOwn(object, variable));
      return scope === undefined ? [] : this.#follow(variable, valueIn(scope, variable), fields);
    });
    if (binding !== undefined) entries.push(["arguments", binding.values]);
    if (hasKnownThis || !references.some(([variable]) => variable === "this" || variable === "super"))
      return entries;
    const receiver = binding?.receiver ?? reader.lexicalThisOf(target);
    this.isPartial ||= receiver === undefined;
    return [...entries, ...this.#followThis("this", receiver, target)];
  }

  /** Returns the values that `fn` reads from its `this`. */
  #followThis(path: string, receiver: unknown, fn: unknown): Entry[] {
    if (!this.#isReadable(receiver)) return [];
    return referencesIn(fn).flatMap(([variable, ...fields]) => {
      if (variable === "super") return this.#followSuper(path, receiver, fields[0] ?? "");
      return variable === "this" ? this.#follow(path, receiver, fields) : [];
    });
  }

  /** The source does not show which class `super` refers to, so this follows every inherited method with that name. */
  #followSuper(path: string, receiver: object, name: string): Entry[] {
    if (!this.#addMethod(`${path}.super.${name}`)) return [];
    return prototypesOf(receiver).flatMap((prototype) => {
      const code = codeOf(Object.getOwnPropertyDescriptor(prototype, name));
      return typeof code === "function" ? this.#followThis(path, receiver, code) : [];
    });
  }

  /** Returns false if the method has already been followed, or if the limit has been reached. */
  #addMethod(path: string): boolean {
    if (this.#methods.has(path) || this.#methods.size >= METHODS_MAX) return false;
    this.#methods.add(path);
    return true;
  }

  #follow(path: string, value: unknown, [field, ...rest]: readonly string[]): Entry[] {
    if (this.#sources.reader.isProxy(value)) return [];
    if (typeof value === "function") this.#addFunction(value, { hasKnownThis: false });
    if (field === undefined || typeof value !== "object" || value === null) return [[path, value]];
    const inner = `${path}.${field}`;
    if (this.#hasProxy(value))
      return this.#follow(inner, Object.getOwnPropertyDescriptor(value, field)?.value, rest);
    if (field.startsWith("#")) {
      const fields = this.#privateFieldsOf(value);
      // The source of a private method or getter is not available, so assume that it uses the whole instance.
      return fields.has(field) ? this.#follow(inner, fields.get(field), rest) : [[path, value]];
    }
    const own = Object.getOwnPropertyDescriptor(value, field);
    const code = codeOf(own ?? inheritedOf(value, field));
    if (typeof code !== "function") return this.#follow(inner, own?.value, rest);
    // A built-in method, as in `items.map(…)`, may use the whole value.
    if (isNative(code) || hasJson(value)) return [[path, value]];
    if (!this.#addMethod(inner)) return [];
    // Do not scan the variables of an injected dependency's function, because they hold process configuration.
    const isInjected = path.startsWith("this.") && this.#sources.isShared(code);
    // A function stored in a field may have captured variables of the invocation. Treat it like a method, and assume that
    // its `this` is the object.
    if (own !== undefined && !isInjected) this.#addFunction(code, { hasKnownThis: true });
    return this.#followThis(path, value, code);
  }

  /** Traverses breadth first, so that one large object does not exhaust the limits. */
  #addBreadthFirst(queue: Entry[]): void {
    for (const [path, value] of queue) {
      if (this.hashes.size >= VALUES_MAX || (this.#visits += 1) > VISITS_MAX) {
        // When a replay check first encounters a client object, it cannot tell yet that the client is shared. The client's
        // fields may therefore have used up the limits.
        this.isPartial ||= this.#privateFields.size > 0;
        return;
      }
      if (path.length > PATH_LENGTH_MAX) continue;
      const text = primitiveText(value);
      if (text !== undefined && !this.hashes.has(path)) this.hashes.set(path, hash32(utf8.encode(text)));
      if (this.#isReadable(value)) queue.push(...this.#partsOf(path, value));
    }
  }

  /** Returns the first items or fields of the value. */
  #partsOf(path: string, value: object): Entry[] {
    const parts: Entry[] = [];
    if (ArrayBuffer.isView(value)) {
      const length = Math.min(value.byteLength, TEXT_LENGTH_MAX);
      return [[path, new Uint8Array(value.buffer, value.byteOffset, length).join()]];
    }
    if (isCollection(value)) {
      for (const item of value) if (parts.push([`${path}[${parts.length}]`, item]) === VALUES_MAX) break;
      return parts;
    }
    // Use the JSON form. The internal fields of a date, a URL or a decimal number can include caches and the local time
    // zone.
    if (hasJson(value)) return [[path, value.toJSON() ?? null]];
    for (const field of Object.keys(value).slice(0, VALUES_MAX))
      parts.push([`${path}.${field}`, Object.getOwnPropertyDescriptor(value, field)?.value]);
    if (!isPlain(value))
      for (const [field, part] of this.#privateFieldsOf(value)) parts.push([`${path}.${field}`, part]);
    return parts;
  }

  #isReadable(value: unknown): value is object {
    if (typeof value !== "object" || value === null || this.#hasProxy(value)) return false;
    if (isPlain(value) || isCollection(value) || value instanceof Date) return true;
    return !OPAQUE_CLASSES.some((opaque) => value instanceof opaque) && !this.#sources.isShared(value);
  }

  /** Returns true if the value or one of its prototypes is a proxy. `instanceof` and method lookups would run its traps. */
  #hasProxy(value: object | null): boolean {
    if (value === null) return false;
    return (
      this.#sources.reader.isProxy(value) || this.#hasProxy(Object.getPrototypeOf(value) as object | null)
    );
  }

  #privateFieldsOf(instance: object): ReadonlyMap<string, unknown> {
    if (!this.#privateFields.has(instance) && this.#privateFields.size < INSTANCES_MAX)
      this.#privateFields.set(instance, this.#sources.reader.privateFieldsOf(instance));
    return this.#privateFields.get(instance) ?? new Map();
  }
}

function primitiveText(value: unknown): string | undefined {
  if (typeof value === "string") return `${value.length}"${value.slice(0, TEXT_LENGTH_MAX)}`;
  const isPrimitive = value === null || ["number", "boolean", "bigint"].includes(typeof value);
  return isPrimitive ? String(value) : undefined;
}

/** Returns true for a built-in or bound function. */
function isNative(fn: unknown): boolean {
  return textOf(fn).endsWith("[native code] }");
}

function isPlain(value: object): boolean {
  return [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null);
}

function isCollection(value: object): value is Iterable<unknown> {
  return [Array, Set, Map, URLSearchParams].some((collection) => value instanceof collection);
}

function hasJson(value: object): value is { toJSON(): unknown } {
  return !isPlain(value) && typeof inheritedOf(value, "toJSON")?.value === "function";
}

function codeOf(member: PropertyDescriptor | undefined): unknown {
  return member?.get ?? member?.value;
}

function prototypesOf(value: object): object[] {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === null ? [] : [prototype, ...prototypesOf(prototype)];
}

function inheritedOf(value: object, field: string): PropertyDescriptor | undefined {
  const owner = prototypesOf(value).find((prototype) => Object.hasOwn(prototype, field));
  return owner && Object.getOwnPropertyDescriptor(owner, field);
}
