import { formatLine } from "@holdfast/protocol";
import type { JSX } from "preact";

/**
 * Displays user-supplied text. Control characters are escaped, and the text's writing direction does not affect the
 * surrounding text.
 */
export function UserText({ children }: { readonly children: string }): JSX.Element {
  return <bdi>{formatLine(children)}</bdi>;
}
