/** Builds the responses about a durable promise, which contain its value. */

import { isDeepStrictEqual } from "node:util";

import {
  HoldfastError,
  problemJson,
  type ErrorSource,
  type PromiseState,
  type Result,
  type SettlePromiseResponse,
} from "@holdfast/protocol";

import { decodeUtf8 } from "../base/strict-json.ts";

/** What to report: the state of the promise, that the request has settled it, or that it was already settled. */
export type PromiseReport =
  | { readonly kind: "state" | "now" }
  | {
      readonly kind: "already";
      readonly given: Result;
      readonly names: { readonly service: string; readonly key: string; readonly promise: string };
      readonly source: ErrorSource;
    };

export type PromiseResponse = { readonly isConflict: boolean; readonly json: Uint8Array };

/** `stored` is the promise's result. It is "value" if the promise was resolved with `value`. */
export function promiseResponse(
  value: Uint8Array,
  { stored, report }: { readonly stored: Result | "value" | undefined; readonly report: PromiseReport },
): PromiseResponse {
  const state = promiseState(stored === "value" ? { kind: "value", value } : stored);
  if (report.kind === "already" && !isDeepStrictEqual(state, promiseState(report.given))) {
    const error = new HoldfastError("promise-already-completed", { ...report.names, existing: state });
    return { isConflict: true, json: Buffer.from(JSON.stringify(problemJson(error, report.source))) };
  }
  const body: PromiseState | SettlePromiseResponse =
    report.kind === "state" ? state : { settled: report.kind, ...state };
  return { isConflict: false, json: Buffer.from(JSON.stringify(body)) };
}

function promiseState(result: Result | undefined): PromiseState {
  if (result === undefined) return { status: "pending" };
  if (result.kind === "failure") {
    const { code, message } = result.failure;
    return { status: "rejected", failure: { code, message } };
  }
  const value = result.kind === "value" ? jsonOf(result.value) : undefined;
  return { status: "resolved", ...(value === undefined ? {} : { value }) };
}

/** Parses the value as JSON, or returns it as a string if it is not JSON. */
function jsonOf(bytes: Uint8Array): unknown {
  const text = decodeUtf8(bytes) ?? "";
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
