/** Parses the body of a rejection: either JSON with a message, code and metadata, or plain text that is used as the message. */

import type { Failure } from "@holdfast/protocol";

import {
  asCount,
  invalidRequest,
  isJsonType,
  parseBody,
  readFields,
  recordOf,
  text,
} from "../http/json-request.ts";
import { tryDecodeUtf8 } from "../strict-json.ts";

const DEFAULT_CODE = 500;
const DEFAULT_MESSAGE = "rejected";

export function readRejection(body: Uint8Array, contentType: string | undefined): Failure {
  if (contentType !== undefined && isJsonType(contentType))
    return readJsonRejection(parseBody(body, contentType));
  const message = tryDecodeUtf8(body);
  if (message === undefined) throw invalidRequest("the message is not valid UTF-8");
  return { code: DEFAULT_CODE, message: message === "" ? DEFAULT_MESSAGE : message };
}

function readJsonRejection(value: unknown): Failure {
  if (typeof value === "string") return { code: DEFAULT_CODE, message: value };
  const { code, message, metadata } = readFields(value, {
    message: text,
    code: asCount,
    metadata: recordOf(text),
  });
  if (code !== undefined && (code < 400 || code > 599))
    throw invalidRequest(`"code" must be between 400 and 599`);
  return {
    code: code ?? DEFAULT_CODE,
    message: message ?? DEFAULT_MESSAGE,
    ...(metadata === undefined ? {} : { metadata: [...metadata] }),
  };
}
