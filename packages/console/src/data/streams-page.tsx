/** Lists the streams, and deletes their items. */
import type { StreamInfo } from "@holdfast/client";
import { counted, shownBytes } from "@holdfast/protocol";
import { Name, shownDuration, type Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { Moment } from "../parts/names.tsx";
import { DataPage, InScope, optionWords, type DataKind } from "./data-page.tsx";

const STREAMS: DataKind<StreamInfo> = {
  title: "Streams",
  noun: "stream",
  section: "streams",
  icon: "logs",
  origin: "A stream appears here when a handler writes to it.",
  filters: { prefix: "Name prefix", scope: "Scope" },
  cliWords: optionWords,
  read: (admin, filter) => admin.streams.list(filter),
  keyOf: ({ name, scope }) => JSON.stringify([scope, name]),
  show: ({ name, scope, entries, bytes, writers, writtenAt, retentionMs }, now) => (
    <>
      <strong>
        <Name>{name}</Name>
      </strong>
      <InScope scope={scope} />
      <span class="more">
        {counted(entries, "entry", "entries")}, {shownBytes(bytes)}
        {writers > 0 && `, ${counted(writers, "writer")} in flight`}
        {retentionMs !== undefined && `, kept for ${shownDuration(retentionMs)}`}
        {writtenAt !== undefined && (
          <>
            , last written <Moment at={writtenAt} now={now} />
          </>
        )}
      </span>
    </>
  ),
  changesOf: (stream) => [
    {
      button: "Delete",
      title: "Delete this stream?",
      text: `All entries of ${stream.name} are deleted permanently. Items that handlers write later are kept.`,
      async perform(admin) {
        const { deleted } = await admin.streams.delete([stream]);
        return `Deleted ${counted(deleted, "stream")}.`;
      },
    },
  ],
};

export function StreamsPage({ query }: { readonly query: Place["query"] }): JSX.Element {
  return <DataPage kind={STREAMS} query={query} />;
}
