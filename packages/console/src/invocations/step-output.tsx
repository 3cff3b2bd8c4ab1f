/** Shows what the running steps are writing to streams. The server sends only the newest items, which bounds the page. */
import type { InvocationDetail, StepOutput } from "@holdfast/client";
import { countNoun, escapeLine, escapeLines } from "@holdfast/protocol";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { useHasRole, useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const EVERY_MS = 250;

/** Sends requests only while an invocation that has written to a stream is running. */
export function useStepOutput({ id, status, streams }: InvocationDetail): readonly StepOutput[] {
  const { admin } = useSession();
  const isLive = useHasRole("operator") && status === "running" && streams !== undefined;
  const { value } = useFetch(
    async () => (isLive ? await admin.invocations.stepOutput(id) : []),
    [id, String(isLive)],
    isLive ? EVERY_MS : undefined,
  );
  return value ?? [];
}

export function LiveStepOutput({
  output: { stream, items, truncated },
}: {
  readonly output: StepOutput;
}): JSX.Element {
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  const text = joinItems(items);
  // Follow the output, unless the user has scrolled up.
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [text]);
  const label = `Live output to ${escapeLine(stream.name)}`;
  return (
    <figure class="value live-output">
      <figcaption>
        <bdi>{label}</bdi>
        {truncated && <span>last {countNoun(items.length, "item")}</span>}
      </figcaption>
      <pre
        ref={box}
        tabIndex={0}
        aria-label={label}
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < 2;
        }}
      >
        {escapeLines(text)}
      </pre>
    </figure>
  );
}

/** Joins strings that bring their own line breaks or spaces, such as a model's tokens. Other items get one line each. */
function joinItems(items: StepOutput["items"]): string {
  const texts = items.map(({ bytes, json, text, base64, truncated, encrypted }) => {
    if (encrypted === true) return `(encrypted item, ${countNoun(bytes, "byte")})`;
    if (typeof json === "string") return json;
    return (text ?? base64 ?? JSON.stringify(json) ?? "") + (truncated === true ? "…" : "");
  });
  const areChunks =
    items.every(({ json }) => typeof json === "string") && texts.some((text) => /^ \S|\S $|\n$/.test(text));
  return texts.join(areChunks ? "" : "\n");
}
