import { escapeLine } from "@holdfast/protocol";
import type { JSX } from "preact";

/**
 * Displays user-supplied text. Control characters are escaped, and the text's writing direction does not affect the
 * surrounding text. Use it for the server's messages too: they quote names and errors, so no character in them is markup.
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
