/** The routes under `/restate/events`, which send one event or a list. */

import { COORDINATOR_ID, type EventInput } from "@holdfast/engine";
import {
  type EmitResponse,
  EVENT_BYTES_MAX,
  HoldfastError,
  IngressHeader,
  invalidEventError,
  requireValidEvent,
  rethrowWithEventIndex,
} from "@holdfast/protocol";

import {
  tryDecodeUtf8,
  type HttpRequest,
  type HttpResponse,
  readBody,
  sendJson,
  recipientsTakeLargeNumbers,
  rejectLargeNumbers,
} from "../base/index.ts";
import { awaitCancelOnDelivery, confirmSubscribers, sendEvent, proposeEvents } from "../runtime/index.ts";
import { errorSender, type IngressContext, requireBackendCaller } from "./call.ts";
import { bodyLimit } from "./ingress-settings.ts";
import { proxyToOwner } from "./partition-routing.ts";
import { saveShortRetention } from "./past-retention-periods.ts";
import { parseQueryString } from "./query-parameters.ts";
import {
  eventRetention,
  mayHaveExpiredEvents,
  detectForwardRetry,
  sendUnknownOutcome,
} from "./retried-requests.ts";

/** The content type of a payload that only the handlers' codec can read. */
const BYTES = "application/octet-stream";

/** `path` is the part after `/events`. All checks that do not need the body run before the body is read. */
export function handleEventRoutes(
  context: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  { path, scope, query }: { path: readonly string[]; scope: string | undefined; query: string },
): void {
  requireBackendCaller(context, "send events");
  const { engine, settings } = context;
  if (!engine.tables.partitions.isCoordinator && proxyToOwner({ context, req, res }, COORDINATOR_ID)) return;
  const repetition = detectForwardRetry(engine, req);
  if (repetition !== undefined && mayHaveExpiredEvents(engine, repetition))
    return sendUnknownOutcome(res, context.onInternalError);
  if (req.forwarded !== undefined) saveShortRetention(engine, eventRetention(engine.tables));
  const { bodyBytesMax, budget, jsonDepthMax: depthMax } = settings;
  const contentType = req.headers["content-type"];
  const reject = errorSender(context, res);
  const limit = bodyLimit(settings);
  if (path.length === 0) {
    parseQueryString(query, {});
    if (req.headers[IngressHeader.idempotencyKey] !== undefined)
      throw invalidEventError('a list takes no idempotency-key header. Give each event an "id" instead');
    const sendList = async (body: Uint8Array): Promise<void> => {
      const parsed = await engine.bodies.runOrReject("parseEventList", body, {
        contentType,
        depthMax,
        scope,
      });
      const events = parsed.map(({ oversized, ...event }, index) => {
        try {
          if (oversized !== undefined && !recipientsTakeLargeNumbers(engine.tables, event.name))
            rejectLargeNumbers(oversized);
        } catch (error) {
          rethrowWithEventIndex(error, index);
        }
        return withEventId(req, event, index);
      });
      const results = await proposeEvents(engine, events, req.forwarded?.isRepeated);
      for (const [index, result] of results.entries())
        if (result.status === "Rejected")
          countMissingKey(context, events[index] as EventInput, result.error, result.message);
      const [confirmed] = await Promise.all([
        confirmSubscribers(engine, events, results),
        awaitCancelOnDelivery(engine, events),
      ]);
      sendJson(res, 200, { results: confirmed });
    };
    return readBody(req, limit, (body) => void sendList(body).catch(reject), reject);
  }
  const name = path.join("/");
  const { key = "", id } = parseQueryString(query, { key: true, id: true });
  const address = requireValidEvent({ name, key, id: idOf(req, id), scope, value: new Uint8Array(0) });
  const sendOne = async (body: Uint8Array): Promise<void> => {
    // The engine keeps the value, and the body may share its buffer with other requests.
    const value = new Uint8Array(body);
    const check = { what: { service: "events", handler: name }, certain: undefined, contentType, depthMax };
    if (contentType !== BYTES) await engine.bodies.runOrReject("checkValue", value, check);
    const event = withEventId(req, { ...address, value }, 0);
    const accepted = await sendAndCount(context, event);
    const [[result]] = await Promise.all([
      confirmSubscribers(engine, [event], [accepted]),
      awaitCancelOnDelivery(engine, [event]),
    ]);
    sendJson(res, 202, result);
  };
  const eventLimit = { bytesMax: EVENT_BYTES_MAX, name: "the size of an event", budget };
  const smaller = bodyBytesMax < EVENT_BYTES_MAX ? limit : eventLimit;
  readBody(req, smaller, (body) => void sendOne(body).catch(reject), reject);
}

async function sendAndCount(context: IngressContext, event: EventInput): Promise<EmitResponse> {
  try {
    return await sendEvent(context.engine, event);
  } catch (error) {
    if (error instanceof HoldfastError) countMissingKey(context, event, error.code, error.message);
    throw error;
  }
}

/** Counts an event that was rejected for lack of a key as a rejected request to the subscriber that needs the key. */
function countMissingKey({ engine }: IngressContext, event: EventInput, code: string, message: string): void {
  if (code !== "event-invalid" || event.key !== "") return;
  const subscriber = engine.tables.subscribers.get(event.name)?.find(({ kind }) => kind !== "plain");
  if (subscriber !== undefined) engine.meters.rejected.add(subscriber, message);
}

function idOf(req: HttpRequest, inQuery: string | undefined): string | undefined {
  const header = req.headers[IngressHeader.idempotencyKey];
  if (typeof header !== "string") return inQuery;
  // Node decodes header bytes as Latin-1, but the same ID in a query is UTF-8.
  const id = tryDecodeUtf8(Buffer.from(header, "latin1"));
  if (id === undefined) throw invalidEventError("the idempotency-key header is not valid UTF-8");
  if (inQuery !== undefined && inQuery !== id)
    throw invalidEventError("the query and the idempotency-key header give different IDs");
  return id;
}

/** Gives a forwarded event an ID if it has none, because the follower sends the request again after a failover. */
function withEventId({ forwarded }: HttpRequest, event: EventInput, index: number): EventInput {
  if (forwarded === undefined || event.id !== undefined) return event;
  return { ...event, id: `evt_${forwarded.requestId}_${index}` };
}
