/** Converts outcomes of invocations and records to HTTP responses. */

import type { ApplyOutcome } from "@holdfast/engine";
import {
  HoldfastError,
  IngressHeader,
  isErrorCode,
  type ErrorCode,
  type Failure,
  type Result,
} from "@holdfast/protocol";

import {
  andThen,
  catchErrors,
  type HttpResponse,
  type RawHeaders,
  SDK_METADATA_PREFIX,
  sendError,
  sendProblem,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import type { OutputContentType } from "./restate-content-types.ts";

const DATA_NAME = `${SDK_METADATA_PREFIX}data`;
const QUOTE = 0x22;

type ResultContext = { readonly engine: EngineAccess; readonly onInternalError: (error: unknown) => void };

/** Responds to a call or attach with the handler's output, or with its failure. */
export function respondResult(
  context: ResultContext,
  res: HttpResponse,
  id: string,
  result: Result,
  output: OutputContentType,
  headers: RawHeaders = [],
): void {
  if (res.headersSent || res.destroyed) return;
  headers.push(IngressHeader.invocationId, id);
  if (result.kind === "failure") {
    sendFailure(context, res, id, result.failure, headers);
    return;
  }
  const body = result.kind === "value" ? result.value : undefined;
  if (body === undefined || body.length === 0) {
    if (output.isSentWhenEmpty) pushType(headers, output);
    headers.push("content-length", "0");
    res.writeHead(200, headers);
    res.end();
    return;
  }
  const text = output.textType === undefined ? undefined : textOf(body);
  pushType(headers, text === undefined ? output : { ...output, contentType: output.textType });
  headers.push("content-length", String((text ?? body).length));
  res.writeHead(200, headers);
  res.end(text ?? body);
}

/** Returns the UTF-8 bytes of a value that is a JSON string, and undefined for any other value. */
function textOf(value: Uint8Array): Uint8Array | undefined {
  if (value[0] !== QUOTE) return undefined;
  try {
    return Buffer.from(JSON.parse(new TextDecoder().decode(value)) as string);
  } catch {
    return undefined; // A custom codec has written the value.
  }
}

function pushType(headers: RawHeaders, { contentType }: OutputContentType): void {
  if (contentType !== undefined) headers.push("content-type", contentType);
  headers.push("x-content-type-options", "nosniff");
}

/** Converts a record's rejection into the caller's error. */
export function rejectionToError(
  outcome: ApplyOutcome & { readonly ok: false },
  details: Readonly<Record<string, unknown>> = {},
): HoldfastError {
  const code: ErrorCode = isErrorCode(outcome.code) ? outcome.code : "internal-error";
  return new HoldfastError(code, details, { message: outcome.message });
}

/** Returns the failure without the SDK's internal metadata. */
export function toPublicFailure({ code, message, metadata = [] }: Failure): object {
  const own = metadata.filter(([name]) => !name.startsWith(SDK_METADATA_PREFIX));
  return { code, message, ...(own.length === 0 ? {} : { metadata: Object.fromEntries(own) }) };
}

function sendFailure(
  { engine, onInternalError }: ResultContext,
  res: HttpResponse,
  id: string,
  failure: Failure,
  headers: RawHeaders,
): void {
  // The error's data can be as large as a result, and is parsed for the response.
  const metadata = failure.metadata?.filter(([name]) => name !== DATA_NAME) ?? [];
  const data = failure.metadata?.findLast(([name]) => name === DATA_NAME)?.[1];
  const isUnstarted = engine.tables.invocations.get(id)?.attempt === 0;
  const rest = { failure: { ...failure, metadata }, hasData: data !== undefined, isUnstarted };
  catchErrors(
    () =>
      andThen(engine.bodies.run("failureResponse", Buffer.from(data ?? ""), rest), ({ json, ...problem }) =>
        sendProblem(res, problem, headers, json),
      ),
    (error) => sendError(res, error, "ingress", onInternalError, headers),
  );
}
