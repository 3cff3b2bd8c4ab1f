/** Converts stored bytes for display. */

import { parseExactJson, type StreamItemPreview, type ValuePreview } from "@holdfast/protocol";

import { tryDecodeUtf8, exceededJsonLimit } from "../../../base/index.ts";

const JSON_BYTES_MAX = 64 * 1024;
/** The nesting depth is limited because `JSON.stringify` uses stack space for each level. */
const JSON_DEPTH_MAX = 500;
const TEXT_LENGTH_MAX = 1_024;
const BASE64_BYTES_MAX = 768;
const ENCRYPTED = Buffer.from('["$encrypted",');

/** If `isBrief` is true, JSON is also truncated to the length limit for text. */
export function previewValue(bytes: Uint8Array, isBrief = false): ValuePreview {
  if (bytes.length === 0) return { bytes: 0 };
  const text = tryDecodeUtf8(bytes.length > JSON_BYTES_MAX ? utf8Prefix(bytes, 4 * TEXT_LENGTH_MAX) : bytes);
  if (text === undefined) {
    const base64 = Buffer.from(bytes.subarray(0, BASE64_BYTES_MAX)).toString("base64");
    return { bytes: bytes.length, base64, ...(bytes.length > BASE64_BYTES_MAX ? { truncated: true } : {}) };
  }
  if (
    bytes.length <= (isBrief ? TEXT_LENGTH_MAX : JSON_BYTES_MAX) &&
    exceededJsonLimit(text, JSON_DEPTH_MAX) === undefined
  ) {
    try {
      return { bytes: bytes.length, json: parseExactJson(text) };
    } catch {
      // The text is not JSON, so show it as plain text.
    }
  }
  const isCut = text.length > TEXT_LENGTH_MAX || bytes.length > JSON_BYTES_MAX;
  return { bytes: bytes.length, text: text.slice(0, TEXT_LENGTH_MAX), ...(isCut ? { truncated: true } : {}) };
}

export function previewStreamItem(value: Uint8Array, isBrief = false): StreamItemPreview {
  const isEncrypted = ENCRYPTED.equals(value.subarray(0, ENCRYPTED.length));
  return isEncrypted ? { bytes: value.length, encrypted: true } : previewValue(value, isBrief);
}

/** Returns at most `length` bytes from the start, without an incomplete character at the end. */
function utf8Prefix(bytes: Uint8Array, length: number): Uint8Array {
  let end = length;
  while (end > length - 4 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return bytes.subarray(0, end);
}
