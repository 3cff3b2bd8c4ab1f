/** Shows the entries of one stream as a log, one page at a time. */
import {
  countNoun,
  escapeLines,
  type StreamEntriesPage,
  type StreamEntryInfo,
  type StreamItemPreview,
} from "@holdfast/protocol";
import {
  EmptyState,
  errorText,
  formatCount,
  hrefTo,
  SafeText,
  toQueryString,
  type UiRoute,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { InvocationLink, ScopeLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { joinStreamItems } from "../components/stream-text.ts";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 1_000;
const PAGE_ENTRIES = 500;
const STEP_ENDINGS = {
  recorded: "The step succeeded.",
  stopped: "The step was cancelled.",
  withdrawn: "An attempt of the step failed or was interrupted. Its items were withdrawn.",
  failed: "This attempt of the step failed.",
} as const;
const INVOCATION_ENDINGS = {
  succeeded: "The invocation succeeded.",
  failed: "The invocation failed.",
  cancelled: "The invocation was cancelled.",
} as const;

type StreamPageProps = { readonly name: string; readonly query: UiRoute["query"] };

export function StreamPage({ name, query: { scope, cursor } }: StreamPageProps): JSX.Element {
  const { admin } = useSession();
  const state = useFetch(
    () => admin.streams.entries({ name, scope }, { cursor, limit: PAGE_ENTRIES }),
    [name, scope, cursor],
    EVERY_MS,
  );
  const heading = (
    <>
      <SafeText>{name}</SafeText>
      <ScopeLabel scope={scope} />
    </>
  );
  const head = { title: name, heading, crumbs: [{ name: "Streams", href: hrefTo(["streams"]) }] };
  const { value: page, error } = state;
  if (page === undefined) return loadingPage(state, { ...head, failed: "Could not read the stream" });
  const { items, startOffset, endOffset } = page;
  const from = Math.min(Math.max(startOffset, Number(cursor ?? 0)), endOffset);
  const link = (offset: number | string, text: string): JSX.Element => (
    <a key={text} href={hrefTo(["streams", name], { scope, cursor: String(offset) })}>
      {text}
    </a>
  );
  return (
    <ConsolePage
      {...head}
      summary={summarize(page, from)}
      commands={{
        cli: ["streams", "read", name, ...(scope === undefined ? [] : [`--scope=${scope}`])],
        path: `/streams/entries${toQueryString({ name, scope, cursor })}`,
      }}
    >
      <ErrorAlert text={error === undefined ? undefined : errorText(error)} />
      <p class="pages">
        {from > startOffset && [
          link(0, "First page"),
          link(Math.max(0, from - PAGE_ENTRIES), "Previous page"),
        ]}
        {page.nextCursor !== undefined && [
          link(page.nextCursor, "Next page"),
          link(Math.max(Number(page.nextCursor), endOffset - PAGE_ENTRIES), "Last page"),
        ]}
      </p>
      {startOffset === endOffset && (
        <EmptyState icon="logs" title="No entries">
          No handler has written to this stream, or its entries have expired or were deleted.
        </EmptyState>
      )}
      {items.length > 0 && <Log key={items[0]?.offset} entries={items} />}
    </ConsolePage>
  );
}

function summarize({ startOffset, endOffset, nextCursor }: StreamEntriesPage, from: number): string {
  const to = Number(nextCursor ?? endOffset);
  const range =
    from === to || (from === startOffset && to === endOffset)
      ? countNoun(endOffset - startOffset, "entry", "entries")
      : `Entries ${formatCount(from + 1)} to ${formatCount(to)} of ${formatCount(endOffset)}`;
  if (startOffset === 0) return range;
  return `${range}. ${countNoun(startOffset, "earlier entry is", "earlier entries are")} no longer retained.`;
}

type Block = { readonly entry: StreamEntryInfo; readonly values: StreamItemPreview[] };

/** Groups the consecutive items of one writer under the first of them. */
function toBlocks(entries: readonly StreamEntryInfo[]): readonly Block[] {
  const blocks: Block[] = [];
  for (const entry of entries) {
    const last = blocks.at(-1);
    if (entry.type !== "item") blocks.push({ entry, values: [] });
    else if (last?.entry.type === "item" && last.entry.invocationId === entry.invocationId)
      last.values.push(entry.value);
    else blocks.push({ entry, values: [entry.value] });
  }
  return blocks;
}

function Log({ entries }: { readonly entries: readonly StreamEntryInfo[] }): JSX.Element {
  const blocks = toBlocks(entries);
  return (
    <section class="stream-log" aria-label="Entries" tabIndex={0}>
      {blocks.map(({ entry, values }, index) => (
        <div key={entry.offset}>
          {entry.invocationId !== blocks[index - 1]?.entry.invocationId && (
            <p>
              Written by <InvocationLink id={entry.invocationId} />
            </p>
          )}
          {entry.type === "item" ? (
            <samp dir="auto">{escapeLines(joinStreamItems(values))}</samp>
          ) : (
            <p>{entry.type === "end" ? INVOCATION_ENDINGS[entry.outcome] : STEP_ENDINGS[entry.type]}</p>
          )}
        </div>
      ))}
    </section>
  );
}
