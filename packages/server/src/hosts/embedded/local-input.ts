/** Prepares the input of an in-process call or event, with the same rules for raw input and verifiers as the ingress. */

import {
  encodeEvent,
  encodeValue,
  IngressHeader,
  isFirstWarning,
  requireEventListLength,
  requireRawBytes,
  rethrowWithEventIndex,
  validateEventPayload,
  type EncodedEvent,
  type EventToSend,
  type HandlerManifest,
  type HeaderPair,
} from "@holdfast/protocol";

import { headerFilter, isCredentialHeader } from "../../base/index.ts";
import {
  missingKeyHeaderError,
  webhookVerifyLimits,
  WEBHOOK_VERIFIED_HEADER_PAIR,
  webhookVerifierHeaders,
  verifyWebhook,
  withoutSecretHeaders,
  type WebhookDeliveryKeys,
} from "../../ingress/index.ts";
import { type EngineAccess, WEBHOOK_VERIFY_WAIT_MS } from "../../runtime/index.ts";

export type PreparedInProcessInput = WebhookDeliveryKeys & {
  readonly value: Uint8Array;
  readonly headers: readonly HeaderPair[];
};

/** Only a handler's manifest determines how a possible raw input is encoded. Any other input is encoded by the caller. */
export type PortableInput =
  | { readonly raw: string | ArrayBufferView | undefined }
  | { readonly encoded: Uint8Array };

type LocalCall = WebhookDeliveryKeys & {
  readonly service: string;
  readonly input: PortableInput;
  readonly headers: readonly HeaderPair[];
  readonly url: string;
};

export function toPortableInput(input: unknown): PortableInput {
  const mayBeRaw = input === undefined || typeof input === "string" || ArrayBuffer.isView(input);
  return mayBeRaw ? { raw: input } : { encoded: encodeValue(input, "input") };
}

export function toHeaderPairs(headers: Readonly<Record<string, string>> | undefined): HeaderPair[] {
  return Object.entries(headers ?? {})
    .filter(([, text]) => text !== undefined && text !== null)
    .map(([name, text]) => [name, String(text)]);
}

/** Selects all headers except credentials and the headers that are reserved for the server. */
const storedHeaders = headerFilter(["*"]);

/** Returns a promise only if the handler has a verifier. `handler` is undefined if it is not registered. */
export function prepareEmbeddedInput(
  engine: EngineAccess,
  handler: HandlerManifest | undefined,
  { service, key, idempotencyKey, input, url, headers }: LocalCall,
): PreparedInProcessInput | Promise<PreparedInProcessInput> {
  const bytes = handler?.isRaw === true ? requireRawBytes("raw" in input ? input.raw : null) : undefined;
  const value = "raw" in input ? encodeValue(bytes ?? input.raw, "input") : input.encoded;
  if (handler?.verifies !== true && handler?.idempotencyHeader === undefined)
    return { key, idempotencyKey, value, headers };
  const byName = Object.fromEntries(headers.map(([name, text]) => [name.toLowerCase(), text]));
  if (handler.verifies === true) {
    const path = [service, ...(handler.kind === "plain" ? [] : [key]), handler.name];
    const request = {
      service,
      handler: handler.name,
      key,
      url: url || `/${path.map(encodeURIComponent).join("/")}`,
      headers: webhookVerifierHeaders(byName),
      body: bytes ?? value,
      receivedAt: engine.now(),
    };
    return verifyWebhook(engine, handler, request, webhookVerifyLimits(WEBHOOK_VERIFY_WAIT_MS)).then(
      (delivery) => ({
        key: delivery.key,
        idempotencyKey: delivery.idempotencyKey ?? idempotencyKey,
        value,
        // The application usually forwards the headers of its own request, which may contain credentials.
        headers: [
          ...withoutSecretHeaders(engine.tables, { service, handler }, storedHeaders(byName)),
          WEBHOOK_VERIFIED_HEADER_PAIR,
        ],
      }),
    );
  }
  const { idempotencyHeader: name = "" } = handler;
  const named = byName[name] ?? idempotencyKey;
  if (typeof named !== "string" || named === "") throw missingKeyHeaderError(name);
  return { key, idempotencyKey: named, value, headers };
}

/** The headers from which a server reads call options. */
const OPTION_HEADERS: ReadonlyMap<string, string> = new Map([
  [IngressHeader.idempotencyKey, "the option idempotencyKey"],
  [IngressHeader.limitKey, "the option limitKey"],
  [IngressHeader.queue, "queue options, such as priority"],
]);

/**
 * Warns about the headers that a server treats differently. In process, a header is only data for the handler. Released
 * programs depend on that when they forward the headers of one request to several calls.
 */
export function warnOfServerHeaders(
  headers: readonly HeaderPair[],
  hasIdempotencyKey: boolean,
  warn: (message: string) => void,
): void {
  const warnOnce = (message: string): void => {
    if (isFirstWarning(warn, message)) warn(message);
  };
  for (const [input] of headers) {
    const name = input.toLowerCase();
    if (name === IngressHeader.idempotencyKey && hasIdempotencyKey) continue;
    const option = OPTION_HEADERS.get(name);
    if (option !== undefined)
      warnOnce(
        `The header "${name}" has no effect on an in-process call, but a server would apply it. Use ${option}.`,
      );
    else if (isCredentialHeader(name))
      warnOnce(
        `The credential header ${JSON.stringify(name)} is stored in the journal and passed to the handler, ` +
          "but a server would drop it. Remove it from the call's headers.",
      );
  }
}

export async function prepareEvent(event: EventToSend): Promise<EncodedEvent> {
  const validated = validateEventPayload(event);
  return encodeEvent(event, "then" in validated ? await validated : validated);
}

export function prepareEvents(list: readonly EventToSend[]): Promise<EncodedEvent[]> {
  requireEventListLength(list.length);
  return Promise.all(
    list.map((event, index) =>
      prepareEvent(event).catch((error: unknown) => rethrowWithEventIndex(error, index)),
    ),
  );
}
