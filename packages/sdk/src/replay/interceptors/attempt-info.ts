/** Describes an attempt to its interceptors. */
import {
  EVENTS_HEADER,
  FAILURE_HEADER,
  parseInvocationId,
  type AttemptInfo,
  type AttemptTrace,
  type InputCommand,
  type StartMessage,
} from "@holdfast/protocol";

const TRACE_PARENT = /^00-((?!0{32})[0-9a-f]{32})-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;
const TRACE_ID_BYTES = 16;

export function attemptInfo(start: StartMessage, input: InputCommand | undefined): AttemptInfo {
  const { invocationId, service, handler, key, scope, attempt } = start;
  const headers = new Map(input?.headers.map(([name, value]) => [name.toLowerCase(), value]));
  headers.delete(EVENTS_HEADER);
  headers.delete(FAILURE_HEADER);
  const { traceId, traceparent, tracestate, isNewTrace } = start.trace ?? ownTrace(invocationId, headers);
  return {
    invocationId,
    service,
    handler,
    key,
    scope,
    attempt,
    headers,
    traceId,
    traceparent,
    tracestate,
    isNewTrace,
  };
}

/** Returns the trace of this invocation alone, for a server that does not know about the interceptors. */
function ownTrace(id: string, headers: ReadonlyMap<string, string>): AttemptTrace {
  const [traceparent, traceId] = TRACE_PARENT.exec(headers.get("traceparent") ?? "") ?? [];
  if (traceId !== undefined)
    return { traceId, traceparent, tracestate: headers.get("tracestate"), isNewTrace: false };
  const bytes = parseInvocationId(id)?.subarray(-TRACE_ID_BYTES) ?? [];
  return {
    traceId: Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(""),
    isNewTrace: true,
  };
}
