import type { JSX } from "preact";

/** Appends the number of restarts to a line about instances, unless the number is zero. */
export function RestartCountLabel({ count }: { readonly count: number }): JSX.Element | null {
  if (count === 0) return null;
  return <span class="retry">{` · ${count} ${count === 1 ? "restart" : "restarts"}`}</span>;
}
