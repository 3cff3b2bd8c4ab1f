/** Completes awakeables. Any caller who knows an awakeable's ID may complete it. */
import { currentRestartOrSelf, usesRestateSdk, type Tables } from "@holdfast/engine";
import {
  awakeableNoteKey,
  decodeMessage,
  FIRST_AWAKEABLE_INDEX,
  HoldfastError,
  MessageType,
  parseAwakeableId,
  SCHEMA_SIGNAL_INDEX,
  type AwakeableId,
  type ServerSideSchema,
  type CompleteAwakeableResponse,
  type ErrorSource,
  type Result,
} from "@holdfast/protocol";

import {
  andThen,
  type InputCheckSpec,
  type HttpRequest,
  type HttpResponse,
  type MaybePromise,
  sendJson,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { rejectionToError } from "./outcome-response.ts";
import {
  parsePromiseResultBody,
  type PromiseRouteDeps,
  type PromiseSettleAction,
} from "./workflow-promises.ts";

/** The content type of a body that only the handler's codec can read. */
const BYTES = "application/octet-stream";

/** Parses an awakeable ID. Rejects the lower signal indexes, which are reserved for the engine's own signals, such as cancel. */
export function validateAwakeableId(text: string): AwakeableId {
  const id = parseAwakeableId(text);
  if (id !== undefined && id.signalIndex >= FIRST_AWAKEABLE_INDEX) return id;
  throw new HoldfastError("awakeable-id-invalid", { awakeableId: text.slice(0, 100) });
}

/** Every status except "accepted" means that nothing changed. "completed" and "not-found" describe the invocation. */
type AwakeableStatus = "accepted" | "duplicate" | "completed" | "not-found";

/** Settles an awakeable for an HTTP or in-process client. */
export async function proposeAwakeableResult(
  engine: Pick<EngineAccess, "tables" | "propose">,
  { text, id: { invocationId: id, signalIndex: index } }: { readonly text: string; readonly id: AwakeableId },
  result: Result,
  cause: ErrorSource,
): Promise<AwakeableStatus> {
  const outcome = await engine.propose({ kind: "signal", id, index, name: undefined, result, cause });
  if (outcome.ok && outcome.detail?.isLate !== true)
    return outcome.detail?.unchanged === true ? "duplicate" : "accepted";
  if (engine.tables.invocations.get(id)?.settledSignals.has(index) === true) return "duplicate";
  if (outcome.ok || outcome.code === "invocation-completed") return "completed";
  if (outcome.code === "invocation-not-found") return "not-found";
  throw rejectionToError(outcome, { awakeableId: text, invocationId: id });
}

export function handleCompleteAwakeable(
  context: PromiseRouteDeps,
  req: HttpRequest,
  res: HttpResponse,
  awakeable: { readonly text: string; readonly id: AwakeableId; readonly verb: PromiseSettleAction },
  body: Uint8Array,
): MaybePromise<void> {
  return andThen(resultOf(context, req, awakeable, body), async (result) => {
    const status = await proposeAwakeableResult(context.engine, awakeable, result, context.source);
    // A completed or missing invocation is not an error, because a webhook sender could not fix it and would keep retrying.
    const response: CompleteAwakeableResponse = { status: status === "accepted" ? status : "ignored" };
    sendJson(res, 202, response);
  });
}

function resultOf(
  context: PromiseRouteDeps,
  req: HttpRequest,
  awakeable: { readonly text: string; readonly id: AwakeableId; readonly verb: PromiseSettleAction },
  body: Uint8Array,
): MaybePromise<Result> {
  const contentType = req.headers["content-type"];
  const isOpaque = isReadByHandler(context, awakeable.id);
  const isValue = awakeable.verb === "resolve";
  if (isValue && (isOpaque || contentType === BYTES)) return { kind: "value", value: body };
  return parsePromiseResultBody(context, awakeable.verb, body, {
    ...awakeableInputCheck(context.engine.tables, awakeable.text, awakeable.id),
    // A value must be JSON regardless of the declared content type, which may just be curl's default. The handler cannot
    // read any other format.
    contentType: isValue || isOpaque ? undefined : contentType,
    depthMax: context.settings.jsonDepthMax,
  });
}

/**
 * Returns the input check for an awakeable's value. While the awakeable is pending, the check uses the schema that its
 * handler recorded.
 */
export function awakeableInputCheck(tables: Tables, text: string, id: AwakeableId): InputCheckSpec {
  return {
    what: { service: "awakeable", handler: text, awakeable: text },
    certain: recordedSchema(tables, id),
  };
}

function recordedSchema(
  tables: Tables,
  { invocationId, signalIndex }: AwakeableId,
): ServerSideSchema | undefined {
  const addressed = tables.invocations.get(invocationId);
  const row = addressed === undefined ? undefined : currentRestartOrSelf(tables, addressed, signalIndex);
  if (row === undefined) return undefined;
  if (!row.settledSignals.has(SCHEMA_SIGNAL_INDEX) || row.settledSignals.has(signalIndex)) return undefined;
  const subject = awakeableNoteKey(signalIndex);
  for (const { type, body } of tables.journalFromEnd(row)) {
    const signal = type === MessageType.Signal ? decodeMessage(type, body) : undefined;
    if (signal?.type !== MessageType.Signal || signal.note?.subject !== subject) continue;
    const { result } = signal;
    return result.kind === "value"
      ? (JSON.parse(new TextDecoder().decode(result.value)) as ServerSideSchema)
      : undefined;
  }
  return undefined;
}

/** Returns true for handlers that use Restate's SDKs. They get the body unchanged, and decode it themselves. */
function isReadByHandler({ engine: { tables } }: PromiseRouteDeps, { invocationId }: AwakeableId): boolean {
  const row = tables.invocations.get(invocationId);
  return row !== undefined && usesRestateSdk(row);
}
