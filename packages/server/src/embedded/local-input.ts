/** Prepares the input of an in-process call or event, with the same rules for raw input and verifiers as the ingress. */

import {
  encodeEvent,
  encodeValue,
  isFirstWarning,
  requireListLength,
  requireRawBytes,
  throwForEntry,
  validatePayload,
  type EncodedEvent,
  type EventToSend,
  type HandlerManifest,
  type Header,
} from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { isCredentialHeader } from "../http/stored-headers.ts";
import { idempotencyKeyIn } from "../ingress/call-headers.ts";
import { deliveryHeaders, VERIFIED, verifyDelivery, type Delivery } from "../ingress/deliveries.ts";

export type LocalInput = Delivery & {
  readonly value: Uint8Array;
  readonly headers: readonly Header[];
  /** The headers that may set call options, by lowercase name. A delivery has none, because no signature covers them. */
  readonly optionHeaders: Readonly<Record<string, string>>;
};

type LocalCall = Delivery & {
  readonly service: string;
  readonly input: unknown;
  readonly headers: Readonly<Record<string, string>> | undefined;
};

/** Returns a promise only if the handler has a verifier. `handler` is undefined if it is not registered. */
export function prepareLocalInput(
  engine: EngineAccess,
  handler: HandlerManifest | undefined,
  { service, key, idempotencyKey, input, headers: given }: LocalCall,
): LocalInput | Promise<LocalInput> {
  const bytes = handler?.isRaw === true ? requireRawBytes(input) : undefined;
  const value = encodeValue(bytes ?? input, "input");
  const headers: Header[] = Object.entries(given ?? {})
    .filter(([, text]) => text !== undefined && text !== null)
    .map(([name, text]) => [name, String(text)]);
  const byName = Object.fromEntries(headers.map(([name, text]) => [name.toLowerCase(), text]));
  if (handler?.verifies === true) {
    return verifyDelivery(engine, { service, handler, key }, { headers: byName }, bytes ?? value).then(
      (delivery) => ({
        key: delivery.key,
        idempotencyKey: delivery.idempotencyKey ?? idempotencyKey,
        value,
        // The application usually forwards the headers of its own request, which may contain credentials.
        headers: [...deliveryHeaders(byName), VERIFIED],
        optionHeaders: {},
      }),
    );
  }
  return {
    key,
    idempotencyKey: idempotencyKeyIn(byName, handler, idempotencyKey),
    value,
    headers,
    optionHeaders: byName,
  };
}

/** Credentials are not dropped as they are by the ingress, because the handlers of existing programs can depend on them. */
export function warnOfCredentials(headers: readonly Header[], warn: (message: string) => void): void {
  for (const [given] of headers) {
    const name = given.toLowerCase();
    if (!isCredentialHeader(name)) continue;
    const message =
      `The credential header ${JSON.stringify(name)} is stored in the journal and passed to the handler, ` +
      "but a server would drop it. Remove it from the call's headers.";
    if (isFirstWarning(warn, message)) warn(message);
  }
}

export async function prepareLocalEvent(event: EventToSend): Promise<EncodedEvent> {
  const validated = validatePayload(event);
  return encodeEvent(event, "then" in validated ? await validated : validated);
}

export function prepareLocalEvents(list: readonly EventToSend[]): Promise<EncodedEvent[]> {
  requireListLength(list.length);
  return Promise.all(
    list.map((event, index) =>
      prepareLocalEvent(event).catch((error: unknown) => throwForEntry(error, index)),
    ),
  );
}
