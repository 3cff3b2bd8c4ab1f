import { formatLine } from "@holdfast/protocol";
import type { JSX } from "preact";

/** Displays a sentence that was written for a terminal. A name in backticks is displayed as code. */
export function MessageText({ children }: { readonly children: string }): JSX.Element {
  const parts = formatLine(children).split(/`([^`]+)`/);
  return <bdi>{parts.map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}</bdi>;
}
