import { shownLine } from "@holdfast/protocol";
import type { JSX } from "preact";

/** Shows a user's text. Control characters are escaped, and its writing direction does not affect the surrounding text. */
export function Name({ children }: { readonly children: string }): JSX.Element {
  return <bdi>{shownLine(children)}</bdi>;
}
