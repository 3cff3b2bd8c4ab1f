/** Converts values to strings, for comparison and for describing differences. */

import {
  messageTypeName,
  FAILURE_INFO_HEADER,
  type ProtocolMessage,
  type NotificationResult,
  type OnFailureHeader,
} from "@holdfast/protocol";

/** A placeholder for message text whose wording the model does not predict. */
export const ANY_TEXT = "…";

const decoder = new TextDecoder();

/** Formats a value. Bytes are decoded as text, maps become lists, and fields are sorted by name with undefined ones omitted. */
export function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return `bytes:${decoder.decode(value)}`;
  if (value instanceof Map || value instanceof Set) return textOf([...value]);
  if (Array.isArray(value) && value[0] === FAILURE_INFO_HEADER) {
    const header = JSON.parse(String(value[1])) as OnFailureHeader;
    return textOf({ ...header, failure: { kind: "failure", failure: header.failure } });
  }
  if (Array.isArray(value)) return `[${value.map(textOf).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  if (isResult(value)) return resultText(value);
  const fields = Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${fields.map(([name, field]) => `${name}=${textOf(field)}`).join(" ")}}`;
}

/** Returns true if two values have the same JSON representation, ignoring field order. */
export function sameText(a: unknown, b: unknown): boolean {
  return canonical(a) === canonical(b);
}

function canonical(value: unknown): string {
  return JSON.stringify(value, (_name, field: unknown) =>
    typeof field === "object" && field !== null && !Array.isArray(field)
      ? Object.fromEntries(Object.entries(field).sort(([a], [b]) => (a < b ? -1 : 1)))
      : field,
  );
}

const RESULT_KINDS = new Set(["value", "void", "failure", "invocation-id", "state-keys"]);

function isResult(value: object): value is NotificationResult {
  // The source of a failure handler has the same kind as a failure.
  if ("kind" in value && value.kind === "failure") return "failure" in value;
  return "kind" in value && RESULT_KINDS.has(String(value.kind)) && !("id" in value && "detail" in value);
}

const ENGINE_CODE = "holdfast.code";

/**
 * Formats a result. An engine-generated failure is identified only by its code, because its wording may change in any
 * release.
 */
export function resultText(result: NotificationResult): string {
  switch (result.kind) {
    case "void":
      return "void";
    case "value":
      return textOf(result.value);
    case "invocation-id":
      return `id ${result.id}`;
    case "state-keys":
      return `keys ${result.keys.join(",")}`;
    case "failure": {
      const { code, message, metadata = [] } = result.failure;
      const engineCode = metadata.find(([key]) => key === ENGINE_CODE)?.[1];
      if (engineCode !== undefined) return `failure ${code} ${engineCode}`;
      return `failure ${code} ${message} ${metadata.map(([key, value]) => `${key}=${value}`).join(" ")}`;
    }
  }
}

/** Creates a failure in the engine's format. */
export function engineFailure(code: number, engineCode: string): NotificationResult & { kind: "failure" } {
  return {
    kind: "failure",
    failure: { code, message: engineCode, metadata: [[ENGINE_CODE, engineCode]] },
  };
}

export function failure(code: number, message: string): NotificationResult & { kind: "failure" } {
  return { kind: "failure", failure: { code, message } };
}

export function messageText(message: ProtocolMessage): string {
  const { type, ...fields } = message;
  return `${messageTypeName(type)} ${textOf(fields)}`;
}
