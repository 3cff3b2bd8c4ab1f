/**
 * The current location in the UI, stored in the URL fragment. It includes the page, filters and sort order, so that a shared
 * link shows the same view. Browsers do not send the fragment, so it never appears in server logs.
 */
import { useLayoutEffect, useState } from "preact/hooks";

export type UiRoute = {
  /** The path segments, such as ["invocations", "inv_1abc"]. Empty for the overview. */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
};

type Query = Readonly<Record<string, string | undefined>>;

/** Returns the query string with its leading "?", or "" if no value is defined. */
export function toQueryString(query: Query): string {
  const provided = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value]],
  );
  return provided.length === 0 ? "" : `?${new URLSearchParams(provided).toString()}`;
}

export function hrefTo(path: readonly string[], query: Query = {}): string {
  return `#/${path.map(encodeURIComponent).join("/")}${toQueryString(query)}`;
}

export function navigate(path: readonly string[], query?: Query): void {
  location.hash = hrefTo(path, query);
}

export function useRoute(): UiRoute {
  const [hash, setHash] = useState(location.hash);
  // Use a layout effect. A regular effect runs after the first paint, and would miss a navigation that happens before then.
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return parseRoute(hash);
}

export function parseRoute(hash: string): UiRoute {
  const [, path = "", query = ""] = /^#?\/?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return {
    path: path.split("/").filter(Boolean).map(decoded),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // Probably typed by hand, so use it literally.
  }
}
