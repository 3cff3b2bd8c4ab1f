/** The two forms in which a client takes and returns values. See the `exactValues` option of `connect`. */
import {
  decodeValue,
  encodeValue,
  parseExactJson,
  toScheduleJson,
  stringifyExactJson,
  tagMarkedIntegers,
  ValueDecodeError,
} from "@holdfast/protocol";

export interface ClientCodec {
  /** Parses a response that may contain values in their stored form. */
  readonly parse: (text: string) => unknown;
  /** `what` names the value in an UnstorableValueError. */
  readonly encode: (value: unknown, what: string) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
  readonly scheduleJson: (options: { readonly input?: unknown }) => object;
}

export const DEFAULT_VALUE_CODEC: ClientCodec = {
  parse: (text) => JSON.parse(tagMarkedIntegers(text)) as unknown,
  encode: encodeValue,
  decode: decodeValue,
  scheduleJson: (options) => toScheduleJson(options, parseExactJson),
};

export const EXACT_NUMBER_JSON_CODEC: ClientCodec = {
  parse: parseExactJson,
  encode: (value) => new TextEncoder().encode(value === undefined ? "" : stringifyExactJson(value)),
  decode(bytes) {
    if (bytes.length === 0) return undefined;
    try {
      return parseExactJson(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
    } catch (cause) {
      if (cause instanceof ValueDecodeError) throw cause;
      throw new ValueDecodeError("The stored value is not JSON in UTF-8", { cause });
    }
  },
  scheduleJson: (options) => options,
};
