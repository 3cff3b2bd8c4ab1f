/**
 * Notifies listeners when code in this process reads the clock or a random number, or sends an HTTP request. The SDK's
 * development warnings and the test engine's `replay: "always"` share it. Globals are wrapped only while there is a listener.
 */

export type NondeterministicRead = {
  readonly name: string;
  readonly of: "clock" | "randomness" | "network";
};

/** `entry` is the running function at which to cut a stack trace, so that it starts with the code that made the read. */
export type NondeterminismListener = (read: NondeterministicRead, entry: AnyFunction) => void;

type AnyFunction = (...args: never[]) => unknown;
type Source = readonly [owner: object | undefined, property: string, read: NondeterministicRead];
type Restore = () => void;

interface BuiltinModules {
  readonly "node:crypto": object;
  readonly "node:module": { syncBuiltinESMExports?(): void };
  readonly "node:diagnostics_channel": Record<
    "subscribe" | "unsubscribe",
    (name: string, listener: () => void) => void
  >;
}

const runtime = globalThis as {
  readonly crypto?: object;
  readonly performance?: object;
  readonly process?: {
    readonly hrtime?: object;
    getBuiltinModule?<Name extends keyof BuiltinModules>(name: Name): BuiltinModules[Name] | undefined;
  };
};

/** A wrapper's link to its function. Jest shares built-in modules between global objects, and wrappers must not pile up. */
const WRAPPED = Symbol.for("holdfast.wrapped-function");
const REQUEST_CHANNEL = "http.client.request.created";
const HRTIME_READ: NondeterministicRead = { name: "process.hrtime()", of: "clock" };

/** All copies of this module share one registry, so that they do not replace each other's wrappers. */
const REGISTRY = Symbol.for("holdfast.nondeterministic-reads");

interface Registry {
  readonly listeners: Set<NondeterminismListener>;
  readonly strictListeners: Set<NondeterminismListener>;
  readonly wrappers: WeakSet<object>;
  readonly restores: Map<object, readonly Restore[]>;
  areBuiltinExportsWrapped?: true;
}

let cachedRegistry: Registry | undefined;

function registry(): Registry {
  if (cachedRegistry !== undefined) return cachedRegistry;
  cachedRegistry = (Reflect.get(globalThis, REGISTRY) as Registry | undefined) ?? {
    listeners: new Set(),
    strictListeners: new Set(),
    wrappers: new WeakSet(),
    restores: new Map(),
  };
  Reflect.defineProperty(globalThis, REGISTRY, { value: cachedRegistry, configurable: true });
  return cachedRegistry;
}

const LOGGER_PATH =
  /node_modules[/\\](?:bunyan|consola|log4js|logform|loglevel|pino|pino-pretty|tslog|winston|winston-transport)[/\\]/;

/**
 * Returns true if a stack frame or its path belongs to a logging library. What its callbacks read reaches only the log, whereas
 * a tracer or a schema returns its callback's result to the handler.
 */
export function isLoggerFrame(frame: string): boolean {
  return LOGGER_PATH.test(frame);
}

/** Adds a listener, and returns a function that removes it. `Date` keeps its identity, so `new Date()` is not reported. */
export function watchNondeterminism(listener: NondeterminismListener): Restore {
  return subscribe(registry().listeners, listener, () => {
    const sources: Source[] = [...globalSources(), [globalThis, "fetch", { name: "fetch()", of: "network" }]];
    return [...sources.filter(needsWrapper).map((source) => wrap(source, notify)), watchRequests()];
  });
}

/**
 * Like `watchNondeterminism`, but replaces `Date` and ignores requests. These listeners fail tests, so they have their own
 * wrappers: what they receive must not depend on whether warnings are enabled.
 */
export function watchNondeterminismStrictly(listener: NondeterminismListener): Restore {
  return subscribe(registry().strictListeners, listener, () => [
    ...[...globalSources(), ...builtinExportSources()].map((source) => wrap(source, notifyAll)),
    ...replaceDate(),
  ]);
}

/**
 * Permanently wraps the functions that can be imported by name from a built-in module. Updating their named imports also
 * copies the active mocks of all other built-in modules to their importers, so call this before a test can have installed one.
 */
export function wrapBuiltinExports(): void {
  if (registry().areBuiltinExportsWrapped) return;
  registry().areBuiltinExportsWrapped = true;
  const sources = builtinExportSources().filter(needsWrapper);
  for (const source of sources) wrap(source, notifyAll);
  runtime.process?.getBuiltinModule?.("node:module")?.syncBuiltinESMExports?.();
  // Only the named imports keep the strict wrappers. A function that a library copies from its module must not fail a test.
  for (const source of sources) wrap(source, notify);
}

function subscribe(
  group: Set<NondeterminismListener>,
  listener: NondeterminismListener,
  install: () => readonly Restore[],
): Restore {
  wrapBuiltinExports();
  if (group.size === 0) registry().restores.set(group, install());
  group.add(listener);
  return () => {
    if (!group.delete(listener) || group.size > 0) return;
    for (const restore of registry().restores.get(group)?.toReversed() ?? []) restore();
  };
}

function globalSources(): Source[] {
  const { crypto, performance, process } = runtime;
  return [
    [Date, "now", { name: "Date.now()", of: "clock" }],
    [performance, "now", { name: "performance.now()", of: "clock" }],
    [process?.hrtime, "bigint", { name: "process.hrtime.bigint()", of: "clock" }],
    [process, "hrtime", HRTIME_READ],
    [Math, "random", { name: "Math.random()", of: "randomness" }],
    [crypto, "randomUUID", { name: "crypto.randomUUID()", of: "randomness" }],
    [crypto, "getRandomValues", { name: "crypto.getRandomValues()", of: "randomness" }],
  ];
}

function builtinExportSources(): Source[] {
  const crypto = runtime.process?.getBuiltinModule?.("node:crypto");
  const names = ["randomUUID", "randomBytes", "randomInt", "randomFillSync"];
  return [
    ...names.map((name): Source => [crypto, name, { name: `${name}()`, of: "randomness" }]),
    [runtime.process, "hrtime", HRTIME_READ],
  ];
}

/** An accessor is left alone, because replacing it would bypass its setter. */
function needsWrapper([owner = {}, property]: Source): boolean {
  // Read the value first, which turns a lazy global into a data property.
  if (registry().wrappers.has(Reflect.get(owner, property) as object)) return false;
  return !("get" in (Object.getOwnPropertyDescriptor(owner, property) ?? {}));
}

function wrap([owner = {}, property, read]: Source, listener: NondeterminismListener): Restore {
  const current = Reflect.get(owner, property) as AnyFunction | undefined;
  if (typeof current !== "function") return () => {};
  const apply = (target: AnyFunction, self: unknown, args: unknown[]): unknown => {
    listener(read, apply);
    return Reflect.apply(target, self, args);
  };
  const get = (target: AnyFunction, key: PropertyKey): unknown =>
    key === WRAPPED ? { wrapper, target } : Reflect.get(target, key);
  const wrapper: AnyFunction = new Proxy(unwrap(current), { apply, get });
  registry().wrappers.add(wrapper);
  return replace(owner, property, wrapper);
}

function unwrap(value: AnyFunction): AnyFunction {
  const link = Reflect.get(value, WRAPPED) as Record<"wrapper" | "target", AnyFunction> | undefined;
  // A spy can forward the property from the wrapper that it has replaced.
  return link?.wrapper === value ? link.target : value;
}

function replaceDate(): Restore[] {
  const construct = (target: DateConstructor, args: unknown[], newTarget: AnyFunction): object => {
    if (args.length === 0) notifyAll({ name: "new Date()", of: "clock" }, construct);
    return Reflect.construct(target, args, newTarget) as object;
  };
  const apply = (target: DateConstructor): string => {
    notifyAll({ name: "Date()", of: "clock" }, apply);
    return target();
  };
  const watched = new Proxy(Date, { construct, apply });
  return [replace(Date.prototype, "constructor", watched), replace(globalThis, "Date", watched)];
}

function watchRequests(): Restore {
  const channels = runtime.process?.getBuiltinModule?.("node:diagnostics_channel");
  const onRequest = (): void => notify({ name: "http.request()", of: "network" }, onRequest);
  channels?.subscribe(REQUEST_CHANNEL, onRequest);
  return () => channels?.unsubscribe(REQUEST_CHANNEL, onRequest);
}

/** Does nothing if `owner` is frozen. */
function replace(owner: object, property: string, value: unknown): Restore {
  const before = Object.getOwnPropertyDescriptor(owner, property);
  const enumerable = before?.enumerable === true;
  Reflect.defineProperty(owner, property, { value, writable: true, configurable: true, enumerable });
  return () => {
    // The test may have installed its own fake in the meantime.
    if (Reflect.get(owner, property) !== value) return;
    if (before === undefined) Reflect.deleteProperty(owner, property);
    else Reflect.defineProperty(owner, property, before);
  };
}

function notify(read: NondeterministicRead, entry: AnyFunction): void {
  for (const listener of registry().listeners) listener(read, entry);
}

function notifyAll(read: NondeterministicRead, entry: AnyFunction): void {
  for (const listener of registry().strictListeners) listener(read, entry);
  notify(read, entry);
}
