import { escapeLine } from "@holdfast/protocol";
import type { JSX } from "preact";

/**
 * Displays user-supplied text. Control characters are escaped, and the text's writing direction does not affect the
 * surrounding text.
 */
export function SafeText({ children }: { readonly children: string }): JSX.Element {
  return <bdi>{escapeLine(children)}</bdi>;
}

type TextLinkProps = { readonly href: string; readonly text: string; readonly class?: string };

export function LabelLink({ text, ...link }: TextLinkProps): JSX.Element {
  return (
    <a {...link}>
      <SafeText>{text}</SafeText>
    </a>
  );
}

/** Displays a sentence that was written for a terminal. A name in backticks is displayed as code. */
export function TextWithCode({ children }: { readonly children: string }): JSX.Element {
  const parts = escapeLine(children).split(/`([^`]+)`/);
  return <bdi>{parts.map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}</bdi>;
}
