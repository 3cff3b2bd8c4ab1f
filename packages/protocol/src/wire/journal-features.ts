/** Finds the features of a journal that older SDKs cannot replay. */
import { ProtobufReader } from "../protobuf-reader.ts";
import { FETCHED_PROTO_FIELD } from "./command-encoder.ts";
import { MessageType, type StartMessage } from "./message.ts";
import { omittedResultIds } from "./omitted-result.ts";
import { usesStrictCancellation } from "./strict-cancellation.ts";

type Entry = { readonly type: number; readonly body: Uint8Array };

/** Sets the fields of `start` that keep the attempt away from such SDKs. */
export function addJournalFeatures(start: StartMessage, journal: readonly Entry[]): void {
  if (journal.length <= 1) return;
  if (usesStrictCancellation(journal)) start.isStrict = true;
  if (omittedResultIds(journal).length > 0) start.hasOmittedResults = true;
  if (hasFetchedReads(journal)) start.hasFetchedReads = true;
}

/** Skips the keys and values, because a replay scans its whole journal in one tick. */
function hasFetchedReads(journal: readonly Entry[]): boolean {
  const reader = new ProtobufReader();
  for (const { type, body } of journal) {
    if (type !== MessageType.GetEagerState && type !== MessageType.GetEagerStateKeys) continue;
    reader.open(body);
    for (let field = reader.next(); field !== 0; field = reader.next()) {
      if (field !== FETCHED_PROTO_FIELD) reader.skip();
      else if (reader.bool()) return true;
    }
  }
  return false;
}
