/**
 * Versioned JSON documents. A document is written as `{ "version": N, ...fields }`, and is upgraded and validated when it is read.
 * A document without `version` is version 1: releases up to 0.3 wrote those, some of them as bare arrays.
 *
 * To change a format, append an upgrade, change the shape, and keep the fixtures of the earlier versions.
 *
 * A caller that gets `document-unreadable` must report the error and must neither overwrite nor delete that key, because a newer
 * server or a repair may still need its content.
 */

import { HoldfastError, isJsonObject, parseExactJson } from "@holdfast/protocol";

/** Returns the path of the first invalid part of a value ("" for the value itself), or undefined if the value is a valid `T`. */
export type ShapeCheck<T> = ((value: unknown) => string | undefined) & { readonly type?: readonly [T] };

export type DocumentFormat<T> = {
  /** A name for the document in error messages, such as "bulk job". */
  readonly name: string;
  /** The shape of the current version, without the `version` field. */
  readonly shape: ShapeCheck<T>;
  /**
   * `upgrades[0]` converts version 1 to version 2, and so on. The current version is `upgrades.length + 1`. An upgrade gets
   * unvalidated input: if it throws, the document is reported as damaged.
   */
  readonly upgrades?: ReadonlyArray<(older: never) => unknown>;
  /** True if the document contains users' values, whose numbers must be read exactly. */
  readonly hasUserValues?: boolean;
};

/** `T` is an object type that has no field `version` of its own. */
export class DocumentCodec<T extends object> {
  readonly #format: DocumentFormat<T>;
  readonly #version: number;

  constructor(format: DocumentFormat<T>) {
    this.#format = format;
    this.#version = (format.upgrades?.length ?? 0) + 1;
  }

  write(value: T): string {
    return JSON.stringify({ version: this.#version, ...value });
  }

  /** Throws `document-unreadable`. `key` only appears in that error. */
  read(key: string, text: string): T {
    const result = this.tryRead(key, text);
    if (result instanceof HoldfastError) throw result;
    return result;
  }

  /** Like `read`, but returns the error, so that one unreadable document does not hide the others. */
  tryRead(key: string, text: string): T | HoldfastError {
    const { name, shape, upgrades = [], hasUserValues = false } = this.#format;
    const unreadable = (reason: string, options?: { hint: string }): HoldfastError =>
      new HoldfastError("document-unreadable", { name, key, reason }, options);
    let stored: unknown;
    try {
      stored = hasUserValues ? parseExactJson(text) : JSON.parse(text);
    } catch {
      return unreadable("it is not valid JSON");
    }
    const [version, content] = splitVersion(stored);
    if (typeof version !== "number" || !Number.isSafeInteger(version) || version < 1)
      return unreadable('the field "version" is invalid');
    if (version > this.#version)
      return unreadable(`it has version ${version}, and this server reads versions up to ${this.#version}`, {
        hint: "A newer version of Holdfast wrote the document, which is left unchanged. Upgrade this server.",
      });
    let value = content;
    try {
      for (const upgrade of upgrades.slice(version - 1)) value = upgrade(value as never);
    } catch {
      return unreadable(`its content is not valid for version ${version}`);
    }
    const path = shape(value);
    if (path === undefined) return value as T;
    return unreadable(
      path === "" ? "its content has the wrong type" : `the field "${path}" is missing or invalid`,
    );
  }
}

function splitVersion(stored: unknown): readonly [version: unknown, content: unknown] {
  if (!isJsonObject(stored)) return [1, stored];
  const { version = 1, ...content } = stored;
  return [version, content];
}

function matching<T>(isValid: (value: unknown) => boolean): ShapeCheck<T> {
  return (value) => (isValid(value) ? undefined : "");
}

function firstInvalid(
  parts: Iterable<readonly [name: string | number, value: unknown]>,
  shapeOf: (name: string | number) => ShapeCheck<unknown> | undefined,
): string | undefined {
  for (const [name, value] of parts) {
    const path = shapeOf(name)?.(value);
    if (path !== undefined) return path === "" ? String(name) : `${name}.${path}`;
  }
  return undefined;
}

/**
 * The building blocks for shapes. The compiler rejects an `object` shape that omits a field of its type, which catches
 * renamed fields.
 */
export const shape = {
  string: matching<string>((value) => typeof value === "string"),
  number: matching<number>((value) => typeof value === "number"),
  boolean: matching<boolean>((value) => typeof value === "boolean"),

  oneOf: <const T>(...values: readonly T[]): ShapeCheck<T> =>
    matching((value) => values.includes(value as T)),

  optional:
    <T>(present: ShapeCheck<T>): ShapeCheck<T | undefined> =>
    (value) =>
      value === undefined ? undefined : present(value),

  either: <T extends readonly unknown[]>(
    ...shapes: { [K in keyof T]: ShapeCheck<T[K]> }
  ): ShapeCheck<T[number]> => matching((value) => shapes.some((one) => one(value) === undefined)),

  array:
    <T>(item: ShapeCheck<T>): ShapeCheck<T[]> =>
    (value) =>
      Array.isArray(value) ? firstInvalid(value.entries(), () => item) : "",

  tuple:
    <T extends readonly unknown[]>(...items: { [K in keyof T]: ShapeCheck<T[K]> }): ShapeCheck<T> =>
    (value) =>
      Array.isArray(value) && value.length === items.length
        ? firstInvalid(value.entries(), (index) => items[Number(index)])
        : "",

  record:
    <T>(item: ShapeCheck<T>): ShapeCheck<Record<string, T>> =>
    (value) =>
      isJsonObject(value) ? firstInvalid(Object.entries(value), () => item) : "",

  /** Fields that `fields` does not name are kept without validation. */
  object:
    <T extends object>(fields: { readonly [K in keyof Required<T>]: ShapeCheck<T[K]> }): ShapeCheck<T> =>
    (value) =>
      isJsonObject(value)
        ? firstInvalid(
            Object.keys(fields).map((name) => [name, value[name]] as const),
            (name) => fields[name as keyof T],
          )
        : "",

  /** Accepts any object. Use it for data that is only passed on to clients, and whose fields the server does not depend on. */
  opaque: <T extends object>(): ShapeCheck<T> => matching(isJsonObject),
};
