/** Stores the source and the search string of a log in the URL, as `log` and `search`. */
import { linkTo, parseRoute, type Route } from "@holdfast/ui";

import type { LogSelection } from "./use-log.ts";

export function parseLogSelection(
  deployment: string,
  query: Route["query"],
  defaultSource: string,
): LogSelection {
  return { deployment, source: query["log"] || defaultSource, search: query["search"] ?? "" };
}

/** Changes the URL without adding a history entry. */
export function selectLog({ source, search }: Partial<LogSelection>): void {
  const { path, query } = parseRoute(location.hash);
  location.replace(
    linkTo(path, { ...query, log: source ?? query["log"], search: (search ?? query["search"]) || undefined }),
  );
}

/** Returns the arguments of the `slipway` command that shows the same lines. */
export function logCommand({ deployment, source, search }: LogSelection): readonly string[] {
  return [
    "logs",
    deployment,
    `--source=${source}`,
    ...(search === "" ? [] : [`--search=${search}`]),
    "--timestamps",
    "--follow",
  ];
}
