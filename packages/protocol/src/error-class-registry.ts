/** A registry of error classes, so that errors from the journal are restored as instances of their original class. */

type ErrorConstructor = abstract new (...args: never[]) => Error;

interface Registry {
  readonly classes: Map<string, ErrorConstructor>;
  readonly names: WeakMap<object, string>;
}

/**
 * The registry shared by all installed copies of this package. It is needed because a library may register its classes
 * through a different copy.
 */
const shared = sharedRegistry();
/** The classes registered with this copy. They take precedence over those of other copies. */
const own = new Map<string, ErrorConstructor>();
/** The built-in error classes. Their errors are stored under `error.name`. */
const languageNames = new Map<unknown, string>();

function sharedRegistry(): Registry {
  const key = Symbol.for("holdfast.error-classes");
  const holder = globalThis as { [key]?: Registry };
  return (holder[key] ??= { classes: new Map(), names: new WeakMap() });
}

/**
 * Registers an error class, so that stored errors are restored as instances of it. This applies both to failures that a
 * caller catches and to errors inside stored values. The constructor is not called. Errors of unregistered subclasses are
 * restored as instances of the nearest registered class.
 *
 * @param name The name of the class in the journal. Defaults to the class's own name. Pass a name if a bundler minifies
 * class names. If two classes have the same name, the last one registered wins.
 * @example registerErrorClass(OutOfStockError); // class OutOfStockError extends TerminalError { … }
 */
export function registerErrorClass(errorClass: ErrorConstructor, name: string = errorClass.name): void {
  if (typeof errorClass !== "function" || typeof name !== "string" || name === "") {
    throw new TypeError(
      "registerErrorClass expects a class and, optionally, the name under which its errors are stored. The name is required for an anonymous class.",
    );
  }
  own.set(name, errorClass);
  shared.classes.set(name, errorClass);
  shared.names.set(errorClass, name);
}

export function registeredErrorClass(name: string): ErrorConstructor | undefined {
  return own.get(name) ?? shared.classes.get(name);
}

export function storedErrorName(error: Error): string {
  return shared.names.get(error.constructor) ?? String(error.name);
}

/** Name of the nearest registered class of an error: its own class, or one that it extends. */
export function nearestErrorClass(error: Error): string {
  let prototype: unknown = Object.getPrototypeOf(error);
  while (typeof prototype === "object" && prototype !== null) {
    const { constructor } = prototype;
    const name = shared.names.get(constructor) ?? languageNames.get(constructor);
    if (name !== undefined) return name;
    prototype = Object.getPrototypeOf(prototype);
  }
  return "Error";
}

for (const errorClass of [
  Error,
  TypeError,
  RangeError,
  SyntaxError,
  ReferenceError,
  EvalError,
  URIError,
  AggregateError,
]) {
  own.set(errorClass.name, errorClass);
  languageNames.set(errorClass, errorClass.name);
}
