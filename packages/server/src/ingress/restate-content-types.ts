/**
 * Content type rules for handlers that use Restate's SDKs. These handlers declare their input and output types in the
 * manifest and validate the body themselves. Handlers that use Holdfast's SDK always use JSON.
 */

import type { ServiceEntry } from "@holdfast/engine";
import { HoldfastError, type HandlerInputSpec } from "@holdfast/protocol";

export type OutputContentType = {
  readonly contentType: string | undefined;
  /** If true, the content type is sent even with an empty body. */
  readonly isSentWhenEmpty: boolean;
  /** If set, a string is sent as text with this content type, instead of as JSON. */
  readonly textType?: string | undefined;
};

const JSON_OUTPUT: OutputContentType = { contentType: "application/json", isSentWhenEmpty: false };
const UNTYPED_OUTPUT: OutputContentType = { contentType: undefined, isSentWhenEmpty: false };
/** Matches content types that are safe to send as a header. Any other content type in a manifest is not sent. */
const SENDABLE = /^[\w.+*/-]+(?:;[\w\s.+="'/-]*)?$/;
const DISPLAY_LENGTH = 100;

/** Throws `input-refused` if the rule does not allow the request. */
export function checkInputContentType(
  body: { readonly length: number },
  contentType: string | undefined,
  { what, rule }: { readonly what: object; readonly rule: HandlerInputSpec | undefined },
): void {
  if (rule === undefined) return;
  const isEmpty = body.length === 0 && contentType === undefined;
  if (isEmpty && rule.isRequired !== true) return;
  if (isEmpty) throw new HoldfastError("input-refused", { ...what, reason: "a request body is required" });
  const { contentType: expected } = rule;
  if (expected === undefined || matches(mediaTypeOf(contentType ?? ""), mediaTypeOf(expected))) return;
  const input = contentType === undefined ? "no Content-type" : `Content-type '${truncateType(contentType)}'`;
  throw new HoldfastError("input-refused", {
    ...what,
    reason: `${input} does not match '${truncateType(expected)}'`,
  });
}

/**
 * Returns the content type of a handler's output according to the newest revision, even if an older revision produced the
 * output.
 */
export function outputContentTypeOf(service: ServiceEntry | undefined, handler: string): OutputContentType {
  if (service === undefined || !service.usesRestateSdk) return JSON_OUTPUT;
  const { contentType, setContentTypeIfEmpty = false } = service.handlers.get(handler)?.outputRule ?? {};
  if (contentType === undefined || !SENDABLE.test(contentType)) return UNTYPED_OUTPUT;
  return { contentType, isSentWhenEmpty: setContentTypeIfEmpty };
}

function mediaTypeOf(contentType: string): string {
  const [mediaType = ""] = contentType.split(";", 1);
  return mediaType.trim().toLowerCase();
}

function matches(input: string, expected: string): boolean {
  if (expected === "*/*") return true;
  if (!expected.endsWith("/*")) return input === expected;
  return input.startsWith(expected.slice(0, -1));
}

function truncateType(contentType: string): string {
  return contentType.slice(0, DISPLAY_LENGTH);
}
