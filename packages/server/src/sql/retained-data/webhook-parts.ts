/** The searchable parts of the documents that `ingress/webhook-queue.ts` stores for a delivery. */

import type { Tables } from "@holdfast/engine";
import type { HeaderPair } from "@holdfast/protocol";

import { DocumentCodec, shape } from "../../base/document-codec.ts";
import { requireRow } from "../view.ts";
import type { SplitRow } from "./row-parts.ts";

type RequestHeaders = {
  readonly headers: readonly HeaderPair[];
  readonly storedNames: readonly string[];
  readonly secretNames: readonly string[];
};

const REQUEST = new DocumentCodec({
  name: "queued webhook request",
  shape: shape.object<RequestHeaders>({
    headers: shape.array(shape.tuple<HeaderPair>(shape.string, shape.string)),
    storedNames: shape.array(shape.string),
    secretNames: shape.array(shape.string),
  }),
});

const ENTRY = new DocumentCodec({
  name: "queued webhook delivery",
  shape: shape.object<{ readonly service: string; readonly handler: string }>({
    service: shape.string,
    handler: shape.string,
  }),
});

/** A release can declare a header as secret after the request has arrived. */
function currentSecretNames(tables: Tables, requestKey: string): readonly string[] {
  const key = requestKey.replace("/requests/", "/entries/");
  const { service, handler } = ENTRY.read(key, requireRow(tables.documents.get(key)).text);
  return tables.service(service)?.handlers.get(handler)?.secretHeaders ?? [];
}

function deliveryDocument(contentOf: (text: string, key: string, tables: Tables) => Uint8Array): SplitRow {
  return ({ tables }, { key }) => [
    {
      kind: "webhook",
      id: key.slice(key.lastIndexOf("/") + 1),
      read: () => contentOf(requireRow(tables.documents.get(key)).text, key, tables),
    },
  ];
}

export const webhookTextParts: SplitRow = deliveryDocument((text) => Buffer.from(text));

export const webhookBodyParts: SplitRow = deliveryDocument((text) => Buffer.from(text, "base64"));

/** Includes only the headers that the invocation would store. The URL and the other headers can contain credentials. */
export const webhookRequestParts: SplitRow = deliveryDocument((text, key, tables) => {
  const { headers, storedNames, secretNames } = REQUEST.read(key, text);
  const secrets = new Set(
    [...secretNames, ...currentSecretNames(tables, key)].map((name) => name.toLowerCase()),
  );
  return Buffer.from(
    JSON.stringify(
      headers.filter(([name]) => storedNames.includes(name) && !secrets.has(name.toLowerCase())),
    ),
  );
});
