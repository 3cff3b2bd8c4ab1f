/** Lists the streams, and deletes their items. */
import type { StreamInfo } from "@holdfast/client";
import { countNoun, formatBytes } from "@holdfast/protocol";
import { hrefTo, LabelLink, formatElapsed, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";

import { ScopeLabel, TimestampLabel, withScope } from "../components/inline-labels.tsx";
import { ResourceListPage, queryToFlags, type ResourcePageSpec } from "./resource-list-page.tsx";

const STREAMS: ResourcePageSpec<StreamInfo> = {
  title: "Streams",
  noun: "stream",
  section: "streams",
  icon: "logs",
  origin: "A stream appears here when a handler writes to it.",
  filters: { prefix: "Name prefix", scope: "Scope" },
  cliArgs: queryToFlags,
  read: (admin, filter) => admin.streams.list(filter),
  keyOf: ({ name, scope }) => JSON.stringify([scope, name]),
  show: ({ name, scope, entries, bytes, writers, writtenAt, retentionMs }, now) => (
    <>
      <strong>
        <LabelLink href={hrefTo(["streams", name], { scope })} text={name} />
      </strong>
      <ScopeLabel scope={scope} />
      <span class="more">
        {countNoun(entries, "entry", "entries")}, {formatBytes(bytes)}
        {writers > 0 && `, ${countNoun(writers, "writer")} in flight`}
        {retentionMs !== undefined && `, kept for ${formatElapsed(retentionMs)}`}
        {writtenAt !== undefined && (
          <>
            , last written <TimestampLabel at={writtenAt} now={now} />
          </>
        )}
      </span>
    </>
  ),
  changesOf: (stream) => [
    {
      button: "Delete",
      title: `Delete the stream ${withScope(stream.name, stream.scope)}?`,
      text: "All its entries are deleted permanently. Items that handlers write later are kept.",
      async perform(admin) {
        const { deleted } = await admin.streams.delete([stream]);
        return `Deleted ${countNoun(deleted, "stream")}.`;
      },
    },
  ],
};

export function StreamsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  return <ResourceListPage kind={STREAMS} query={query} />;
}
