/** The names that identify an invocation's handler and code to an operator. */

import { releaseHistory, type Invocation, type Tables, type HandlerTarget } from "@holdfast/engine";

import { truncateForList } from "../../base/truncation.ts";

export function targetText({ service, handler, key, kind }: HandlerTarget): string {
  return kind === "plain" ? `${service}/${handler}` : `${service}/${truncateForList(key)}/${handler}`;
}

/** A deployment's code can be replaced, so a completed invocation has the release of the time at which it completed. */
export function invocationReleaseName(
  tables: Tables,
  { target, deployment, completedAt }: Readonly<Invocation>,
): string | undefined {
  const release = releaseHistory(tables, target.service)?.releases.findLast(
    (each) => each.deployment === deployment && (completedAt === 0 || each.registeredAt <= completedAt),
  );
  return release?.label ?? release?.reported;
}
