/** Sends events over HTTP. As with calls, a request is retried on another server only if IDs make that safe. */
import {
  type EmitResponse,
  type EmitResult,
  encodeBase64,
  type EncodedEvent,
  encodeEvent,
  type EventToSend,
  requireEventListLength,
  throwEventListError,
  validateEventPayload,
} from "@holdfast/protocol";

import { scopedPath } from "./call-address.ts";
import { asClientError } from "./errors.ts";
import type { Transport } from "./transport.ts";

export async function emitEvent(transport: Transport, event: EventToSend): Promise<EmitResponse> {
  const { name, key, id, scope, value } = await encode(transport, event).catch(asClientError);
  return transport.json([...scopedPath(scope === undefined ? {} : { scope }), "events", name], {
    method: "POST",
    query: { key: key || undefined, id },
    body: value,
    contentType: event.codec === undefined ? "application/json" : "application/octet-stream",
    isRepeatable: id !== undefined,
  });
}

export async function emitEvents(transport: Transport, list: readonly EventToSend[]): Promise<EmitResult[]> {
  const encoded = await encodeAll(transport, list).catch(asClientError);
  // Base64 preserves the exact bytes, which the server would otherwise parse and serialize again.
  const events = encoded.map(({ value, ...address }) => ({ ...address, base64: encodeBase64(value) }));
  const { results } = await transport.json<{ results: EmitResult[] }>(["restate", "events"], {
    method: "POST",
    body: new TextEncoder().encode(JSON.stringify({ events })),
    isRepeatable: events.every(({ id }) => id !== undefined),
  });
  return results;
}

async function encode({ values }: Transport, event: EventToSend): Promise<EncodedEvent> {
  const validated = validateEventPayload(event);
  return encodeEvent(
    { ...event, codec: event.codec ?? values },
    "then" in validated ? await validated : validated,
  );
}

async function encodeAll(transport: Transport, list: readonly EventToSend[]): Promise<EncodedEvent[]> {
  requireEventListLength(list.length);
  return await Promise.all(
    list.map((event, index) =>
      encode(transport, event).catch((error: unknown) => throwEventListError(error, index)),
    ),
  );
}
