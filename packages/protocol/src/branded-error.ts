/**
 * The base class of errors for which `instanceof` works across installed copies of these packages. A library may bring its
 * own copy, whose classes are different objects. Each class therefore has a mark that all copies share, and an error is an
 * instance of the class if it inherits the mark. User-defined subclasses have no mark, and are recognized by their prototype
 * as usual.
 */
export abstract class MarkedError extends Error {
  static override [Symbol.hasInstance](value: unknown): boolean {
    const mark = marks.get(this);
    try {
      const isMarked = mark !== undefined && typeof value === "object" && value !== null && mark in value;
      return isMarked || Function.prototype[Symbol.hasInstance].call(this, value);
    } catch {
      return false; // A revoked Proxy throws on every access.
    }
  }
}

const marks = new Map<unknown, symbol>();

type ErrorConstructor = abstract new (...args: never[]) => Error;

/** Gives each class a mark that is derived from its key in `classes`. The keys must never change. */
export function brandErrorClasses(classes: Readonly<Record<string, ErrorConstructor>>): void {
  for (const [name, errorClass] of Object.entries(classes)) {
    const mark = Symbol.for(`holdfast.${name}`);
    marks.set(errorClass, mark);
    Object.defineProperty(errorClass.prototype, mark, { value: true });
  }
}
