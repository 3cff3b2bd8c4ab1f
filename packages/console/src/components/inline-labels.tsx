/** Renders names, ids and times. A name is untrusted text that may contain markup, bidirectional text and control characters. */
import type { InvocationSummary } from "@holdfast/client";
import { formatTime, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

const PREFIX = "inv_";
const ID_LENGTH = PREFIX.length + 6;

/** Shows the target of an invocation, such as `deploy/shop@42/run`. */
export function TargetLabel({
  of: { service, key, handler },
}: {
  readonly of: Pick<InvocationSummary, "service" | "key" | "handler">;
}): JSX.Element {
  const parts = [service, ...(key === undefined ? [] : [key]), handler];
  return (
    <span class="target" dir="ltr">
      {parts.map((part, index) => (
        <>
          {index > 0 && <i>/</i>}
          <SafeText>{part}</SafeText>
        </>
      ))}
    </span>
  );
}

/** Shortens ids to prefixes that are unique within the list. The CLI also accepts these prefixes. */
export function shortenToUniquePrefixes(ids: readonly string[]): readonly string[] {
  const sorted = ids.toSorted();
  const positions = new Map(sorted.map((id, index) => [id, index]));
  return ids.map((id) => {
    const position = positions.get(id) ?? 0;
    const alike = Math.max(sharedLength(id, sorted[position - 1]), sharedLength(id, sorted[position + 1]));
    return id.slice(0, Math.max(ID_LENGTH, alike + 1));
  });
}

function sharedLength(id: string, other = ""): number {
  let length = 0;
  while (length < id.length && id[length] === other[length]) length += 1;
  return length;
}

export function TimestampLabel({ at, now }: { readonly at: string; readonly now: number }): JSX.Element {
  return (
    <time dateTime={at} title={at}>
      {formatTime(Date.parse(at), now)}
    </time>
  );
}

/** Shows an id on one line. CSS truncates it, so selecting the text still copies the whole id. */
export function ShortIdLabel({ id }: { readonly id: string }): JSX.Element {
  return (
    <code class="short-id" title={id}>
      {id}
    </code>
  );
}

export function ScopeLabel({ scope }: { readonly scope: string | undefined }): JSX.Element | null {
  return scope === undefined ? null : (
    <>
      {" "}
      in <SafeText>{scope}</SafeText>
    </>
  );
}

export function withScope(name: string, scope: string | undefined): string {
  return scope === undefined ? name : `${name} in ${scope}`;
}

export function InvocationLink({ id }: { readonly id: string }): JSX.Element {
  return (
    <a href={hrefTo(["invocations", id])}>
      <code>{id}</code>
    </a>
  );
}

type Rejection = { readonly id: string; readonly message: string };

export function BulkRejectionList({ items }: { readonly items: readonly Rejection[] }): JSX.Element {
  return (
    <ul class="lines">
      {items.map(({ id, message }) => (
        <li key={id}>
          <InvocationLink id={id} />
          <span class="more">
            <SafeText>{message}</SafeText>
          </span>
        </li>
      ))}
    </ul>
  );
}
