/**
 * The stored form of values. It is always JSON text in UTF-8, so that people, queries and programs in other languages can
 * read it. Values that JSON supports are written as JSON.stringify would write them. Any other value becomes an object with
 * a single key that starts with "$", such as `{"$date":"2026-11-23T00:00:00.000Z"}`. A user's object that has only such a
 * key is escaped as `{"$object":[…]}`.
 */
export { decodeValue } from "./value-decoder.ts";
export { encodeValue } from "./value-encoder.ts";
export { nearestErrorClass, registeredErrorClass, registerErrorClass } from "./error-class-registry.ts";
export { UnstorableValueError, ValueDecodeError } from "./value-error.ts";
