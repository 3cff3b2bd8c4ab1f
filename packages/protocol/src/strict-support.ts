/** An older SDK ignores the cancellation rule in a journal, so it must not continue a strict invocation. */
import type { EndpointManifest } from "./manifest.ts";
import { decodeMessage } from "./message-codec.ts";
import { isCommandType, MessageType, type Command } from "./message.ts";
import type { Objection } from "./verdict.ts";

type Entry = { readonly type: number; readonly body: Uint8Array };

export const STRICT_UNSUPPORTED: Objection = {
  kind: "stops",
  cause: "sdk",
  reason: "the invocation uses strict cancellation, and the SDK of the new code is too old to support it",
  edit: "Upgrade the SDK that the new code uses, and register the deployment again",
};

/** Reads the journal only for an older SDK. */
export function losesStrictness(manifest: EndpointManifest, readJournal: () => readonly Entry[]): boolean {
  if (manifest.takesFailures === true || manifest.restate !== undefined) return false;
  const first = readJournal().find(({ type }) => isCommandType(type) && type !== MessageType.Input);
  return first !== undefined && (decodeMessage(first.type, first.body) as Command).cancellation === "strict";
}
