/**
 * Types that describe which values a journal can store. They exist only at compile time. `encodeValue` checks values again
 * at runtime.
 */

/**
 * The type of a `T` after it has been stored. This is `T` itself if it can be stored, and otherwise a type that no value
 * satisfies. Dates, maps, sets, bigints, typed arrays, URLs and errors keep their type. An instance without methods keeps its
 * fields, but not its class. Types do not distinguish an accessor from a field, so only the runtime check rejects accessors.
 */
export type Durable<T> = T extends Atom
  ? T
  : T extends (...args: never[]) => unknown
    ? NotDurable<"a function cannot be stored in the journal">
    : T extends PromiseLike<unknown>
      ? NotDurable<"a promise cannot be stored in the journal: await it first">
      : T extends symbol
        ? NotDurable<"a symbol cannot be stored in the journal">
        : T extends ReadonlyMap<infer Key, infer Value>
          ? ReadonlyMap<Durable<Key>, Durable<Value>>
          : T extends ReadonlySet<infer Value>
            ? ReadonlySet<Durable<Value>>
            : T extends readonly unknown[]
              ? DurableList<T>
              : T extends object
                ? { readonly [Property in keyof T]: Durable<T[Property]> | Expandable<T[Property]> }
                : T;

/**
 * API types describe objects that are present only on request, in fields that can also be an ID or absent. The runtime checks the
 * contents of those objects.
 */
type Expandable<T> = string extends T
  ? T
  : undefined extends T
    ? WithoutMethods<T>
    : null extends T
      ? WithoutMethods<T>
      : never;

type WithoutMethods<T> = T extends Atom | Iterable<unknown>
  ? T
  : T extends symbol | ((...args: never[]) => unknown)
    ? Durable<T>
    : { readonly [Key in keyof T]: T[Key] extends (...args: never[]) => unknown ? Durable<T[Key]> : T[Key] };

/** A separate case for arrays, so that the compiler expands a recursive type (JSON) only once. */
type DurableList<T extends readonly unknown[]> = number extends T["length"]
  ? ReadonlyArray<Durable<T[number]>>
  : { readonly [Index in keyof T]: Durable<T[Index]> };

/** Makes the compiler's error message include the reason. */
export interface NotDurable<Reason extends string> {
  readonly "~not durable": Reason;
}

/** The type in which code receives a result that cannot be stored. It has nothing to read. */
export type OmittedResult<T> = unknown extends T
  ? T
  : NotDurable<"return only the data that you need from the step">;

/** Selects a type by whether `T` can be stored. As in `CheckDurable`, a generic type parameter counts as storable. */
export type IfOmitted<T, Then, Else> = [Storable<T>] extends [never] ? Then : Else;

/**
 * Resolves to `unknown` if a result of type `T` can be stored. Otherwise resolves to a shape that the step's function does
 * not have, which causes a compile error.
 *
 * A generic type parameter counts as storable. For a deferred conditional type, the compiler ignores the true branch if not
 * even `any` would satisfy the condition.
 */
export type CheckDurable<T> = [Storable<T>] extends [never] ? { readonly result: Durable<T> } : unknown;

/** Like `CheckDurable`, but rejects only a function. A step that returns one has usually failed to call it. */
export type CheckNotFunction<T> = [T] extends [(...args: never[]) => unknown] ? CheckDurable<T> : unknown;

/** `never` if `T` cannot be stored. */
type Storable<T> = [T] extends [Durable<T>] ? true : never;

type Atom =
  | string
  | number
  | bigint
  | boolean
  | null
  | undefined
  | void
  | Date
  | URL
  | Error
  | ArrayBufferView
  | ArrayBuffer
  | RegExp;
