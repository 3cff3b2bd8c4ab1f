/**
 * Encodes requests and decodes responses in the AWS Lambda format: API Gateway-style JSON with a base64 body. Restate's SDKs
 * can serve their endpoints as Lambda functions.
 */

import { promisify } from "node:util";
import zlib from "node:zlib";

import { isJsonObject } from "@holdfast/protocol";

import { normalizeHeaders } from "../../../base/index.ts";
import type { BufferedEndpointResponse } from "./buffered-request.ts";
import type { HttpExchangeHead } from "./http-exchange.ts";

/** The maximum uncompressed size of a request. Cloud providers enforce lower limits and report their own errors. */
export const LAMBDA_REQUEST_BYTES_MAX: number = 64 * 1024 * 1024;
/** The maximum size of a response including the envelope, and of its body after decompression. */
export const LAMBDA_RESPONSE_BYTES_MAX: number = 64 * 1024 * 1024;
const COMPRESSED_FROM_BYTES: number = 256 * 1024;

/** The error for an invalid function response. The message contains the reason. */
export class NoLambdaAnswer extends Error {
  override readonly name = "NoLambdaAnswer";
}

/** Wraps a request in an envelope. If `compresses` is set, compresses a large body and accepts a compressed response. */
export async function wrapLambdaRequest(
  { method, path, headers }: HttpExchangeHead,
  body: Uint8Array,
  compresses: boolean,
): Promise<Uint8Array> {
  const isPacked = compresses && body.length >= COMPRESSED_FROM_BYTES;
  const sent = isPacked ? await promisify(zlib.zstdCompress)(body) : body;
  const envelope = {
    path,
    httpMethod: method,
    headers: {
      ...headers,
      ...(compresses ? { "accept-encoding": "zstd" } : {}),
      ...(isPacked ? { "content-encoding": "zstd" } : {}),
    },
    body: Buffer.from(sent.buffer, sent.byteOffset, sent.length).toString("base64"),
    isBase64Encoded: true,
  };
  return Buffer.from(JSON.stringify(envelope));
}

/** Unwraps a response. Rejects with a `NoLambdaAnswer`, which never quotes the response. */
export async function unwrapLambdaResponse(
  bytes: Uint8Array,
  compresses: boolean,
): Promise<BufferedEndpointResponse> {
  const envelope = parseEnvelope(bytes);
  const { statusCode, headers = {}, body = "", isBase64Encoded = false } = envelope;
  if (!Number.isInteger(statusCode) || (statusCode as number) < 100 || (statusCode as number) > 999)
    throw new NoLambdaAnswer("statusCode is missing or invalid");
  if (!isJsonObject(headers)) throw new NoLambdaAnswer("headers is not an object");
  if (typeof body !== "string") throw new NoLambdaAnswer("body is not a string");
  const names = normalizeHeaders(stringHeaders(headers));
  const raw = Buffer.from(body, isBase64Encoded === true ? "base64" : "utf8");
  return {
    status: statusCode as number,
    headers: names,
    body: names["content-encoding"] === "zstd" ? await decompress(raw, compresses) : raw,
  };
}

function parseEnvelope(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(bytes).toString("utf8"));
  } catch {
    throw new NoLambdaAnswer("it is not valid JSON");
  }
  if (!isJsonObject(value)) throw new NoLambdaAnswer("it is not a JSON object");
  return value;
}

/** Drops headers whose values are not strings. The engine does not need any of them. */
function stringHeaders(headers: Readonly<Record<string, unknown>>): Array<[string, string]> {
  return Object.entries(headers).filter(
    (header): header is [string, string] => typeof header[1] === "string",
  );
}

function decompress(body: Uint8Array, compresses: boolean): Promise<Uint8Array> {
  if (!compresses) throw new NoLambdaAnswer("the body is compressed, but compression was not requested");
  return promisify(zlib.zstdDecompress)(body, { maxOutputLength: LAMBDA_RESPONSE_BYTES_MAX }).catch(() => {
    throw new NoLambdaAnswer("the body cannot be decompressed within the size limit");
  });
}
