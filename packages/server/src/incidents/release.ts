/** Finds the release with which failures began, and the way back. */

import { MINUTE, sentenceTime, type IncidentAction } from "@holdfast/protocol";

import { deploymentsOf } from "../admin/deployments/deployment-lookup.ts";
import { releasesOf } from "../history/releases.ts";
import { command, pageOf, type Handler } from "./finding.ts";
import { isOf, type Survey } from "./survey.ts";

/** Failures that begin this soon after a release are its own, even if some calls have succeeded on it. */
const SOON_MS = 15 * MINUTE;
/** A roll back, or new code at an old address, is noted up to this much later. */
const NOTED_MS = MINUTE;

export type Beginning = {
  /** "since the release of …", or "since …". */
  readonly words: string;
  /** Absent unless new calls still go to the release, and the one before it is still registered. */
  readonly rollBack?: IncidentAction;
};

/** `deployments`: those of the calls that fail. */
export function beginningOf(
  survey: Survey,
  of: Handler,
  deployments: readonly string[],
  since: number,
): Beginning {
  const { engine } = survey;
  const { service } = of;
  const plain = { words: `since ${sentenceTime(since)}` };
  const [from, ...others] = new Set(deployments);
  const serving = deploymentsOf(engine.tables, service);
  const row = serving.find(({ id }) => id === from);
  if (row === undefined || others.length > 0) return plain;
  const releases = releasesOf(engine).filter((one) => one.service === service && one.at <= since + NOTED_MS);
  const at = releases.findLast(({ deployment }) => deployment === row.id)?.at ?? row.createdAt;
  const to =
    releases.findLast((one) => one.at < at && one.deployment !== row.id)?.deployment ??
    serving.find(({ createdAt }) => createdAt < row.createdAt)?.id;
  const succeeded = survey.count(
    (group) => isOf(of)(group) && group.deployment === row.id && group.result === "success",
  );
  const isFirst = to === undefined && releases.length < 2;
  // That no success is stored says nothing once retention may have removed them.
  const { journalRetentionMs } = engine.tables.handlerSettings(row.id, service, of.handler);
  const mayHaveWorked = succeeded > 0 || survey.now - at > journalRetentionMs;
  if (isFirst || (mayHaveWorked && since - at > SOON_MS)) return plain;
  const words = `since the release of ${sentenceTime(at)}`;
  const isCurrent = engine.tables.service(service)?.deployment === row.id;
  // After a roll back, the release before is the one that was taken back.
  const isEarlier = serving.some(({ id, createdAt }) => id === to && createdAt <= row.createdAt);
  if (!isCurrent || to === undefined || !isEarlier) return { words };
  const [page, line] = [
    pageOf(["services", service]),
    command("services", "roll-back", service, "--to", to, "--because", "it fails"),
  ];
  return {
    words,
    rollBack: { kind: "roll-back", service, from: row.id, to, label: "Roll back", page, command: line },
  };
}
