/**
 * Where in the console one is: the part of the address behind "#". It has the page, its filters and their order, so that a link shows
 * the same to others. Browsers do not send it, so that no log has it.
 */
import { useLayoutEffect, useState } from "preact/hooks";

export type Place = {
  /** E.g. ["invocations", "inv_1abc"]; empty for the overview. */
  readonly path: readonly string[];
  readonly query: Readonly<Record<string, string>>;
};

type Query = Readonly<Record<string, string | undefined>>;

/** With its "?", or empty if no value is given. */
export function queryText(query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value]],
  );
  return given.length === 0 ? "" : `?${new URLSearchParams(given).toString()}`;
}

export function linkTo(path: readonly string[], query: Query = {}): string {
  return `#/${path.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

export function goTo(path: readonly string[], query?: Query): void {
  location.hash = linkTo(path, query);
}

export function usePlace(): Place {
  const [hash, setHash] = useState(location.hash);
  // An ordinary effect runs after the page is painted, and would miss a link that is followed before.
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return placeOf(hash);
}

export function placeOf(hash: string): Place {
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
    return segment; // Typed by hand, and then it is what it says.
  }
}
