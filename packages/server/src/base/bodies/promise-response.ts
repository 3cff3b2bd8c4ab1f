/** Builds the responses about a durable promise, which contain its value. */

import {
  HoldfastError,
  isSameJson,
  parseExactJson,
  stringifyMarkedJson,
  toErrorBody,
  type ErrorSource,
  type PromiseState,
  type Result,
  type SettlePromiseResponse,
} from "@holdfast/protocol";

import { tryDecodeUtf8 } from "../strict-json.ts";

/** What to report: the state of the promise, that the request has settled it, or that it was already settled. */
export type PromiseResponseKind =
  | { readonly kind: "state" | "now" }
  | {
      readonly kind: "already";
      readonly names: { readonly service: string; readonly key: string; readonly promise: string };
      readonly source: ErrorSource;
    };

export type EncodedPromiseResponse = { readonly isConflict: boolean; readonly json: Uint8Array };

/** A result whose value is in the body of the task, where it counts toward the limits of the threads. */
type PackedResult =
  | Exclude<Result, { readonly kind: "value" }>
  | { readonly kind: "value"; readonly start: number; readonly end: number };

type PackedResults = { readonly stored: PackedResult | undefined; readonly given: PackedResult | undefined };

/** Moves the values into one body. `stored` is the promise's result, and `given` is a result to compare it with. */
export function packPromiseResults(
  stored: Result | undefined,
  input: Result | undefined,
): PackedResults & { readonly values: Uint8Array } {
  const parts: Uint8Array[] = [];
  let end = 0;
  const pack = (result: Result | undefined): PackedResult | undefined => {
    if (result?.kind !== "value") return result;
    parts.push(result.value);
    return { kind: "value", start: end, end: (end += result.value.length) };
  };
  const packed = { stored: pack(stored), given: pack(input) };
  const [only] = parts;
  return { ...packed, values: only !== undefined && parts.length === 1 ? only : Buffer.concat(parts) };
}

export function promiseResponse(
  values: Uint8Array,
  { stored, given, report }: PackedResults & { readonly report: PromiseResponseKind },
): EncodedPromiseResponse {
  const state = promiseState(values, stored);
  if (report.kind === "already" && !isSameJson(state, promiseState(values, given))) {
    const error = new HoldfastError("promise-already-completed", { ...report.names, existing: state });
    return { isConflict: true, json: Buffer.from(stringifyMarkedJson(toErrorBody(error, report.source))) };
  }
  const body: PromiseState | SettlePromiseResponse =
    report.kind === "state" ? state : { settled: report.kind, ...state };
  return { isConflict: false, json: Buffer.from(stringifyMarkedJson(body)) };
}

function promiseState(values: Uint8Array, result: PackedResult | undefined): PromiseState {
  if (result === undefined) return { status: "pending" };
  if (result.kind === "failure") {
    const { code, message } = result.failure;
    return { status: "rejected", failure: { code, message } };
  }
  const value = result.kind === "value" ? jsonOf(values.subarray(result.start, result.end)) : undefined;
  return { status: "resolved", ...(value === undefined ? {} : { value }) };
}

/** Parses the value as JSON, or returns it as a string if it is not JSON. */
function jsonOf(bytes: Uint8Array): unknown {
  const text = tryDecodeUtf8(bytes) ?? "";
  if (text === "") return undefined;
  try {
    return parseExactJson(text);
  } catch {
    return text;
  }
}
