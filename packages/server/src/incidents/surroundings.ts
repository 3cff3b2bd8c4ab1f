/** Findings that need no invocation: the server's own problems, a disk that fills up, and pauses. */

import { DAY, counted, formatDuration, sentenceTime, shownPattern } from "@holdfast/protocol";

import { identityOf, type Problem } from "../admin/problems.ts";
import { openAction, pageOf, short, type Finding } from "./finding.ts";
import type { Survey } from "./survey.ts";
import type { Usual } from "./usual.ts";

/** Problems that `unserved-calls.ts` tells, with who is hit. */
const OF_CALLS = new Set(["deployment-unavailable", "version-unserved"]);
const NOTICED_BY_CALLERS = new Set(["degraded", "failed", "outbox-unreachable"]);
/** A disk is an incident this long before it is full, and stays one unless it then lasts for the second time. */
const FULL_IN_MS = 7 * DAY;
const RELIEVED_MS = 10 * DAY;
const PAUSES_MAX = 20;

const HEALTH = {
  calls: 0,
  tags: [],
  actions: [openAction("See the server's health", pageOf(["health"]), "health")],
};

export function findProblems({ now }: Survey, problems: readonly Problem[]): Finding[] {
  return problems
    .filter(({ code }) => !OF_CALLS.has(code))
    .map((problem) => ({
      // The reason of a degraded server may change while it stays so.
      identity: `server ${identityOf({ ...problem, message: "" })}`,
      kind: "server",
      severity: NOTICED_BY_CALLERS.has(problem.code) ? "page" : "ticket",
      since: now,
      title: `The server has a problem: ${problem.code.replaceAll("-", " ")}`,
      cause: short(problem.message),
      ...(problem.receiver === undefined ? {} : { receiver: problem.receiver }),
      ...HEALTH,
    }));
}

export async function findFillingDisk({ now, known }: Survey, usual: Usual): Promise<Finding[]> {
  const emptyAt = (await usual.week(now)).find(({ kind }) => kind === "disk-free")?.emptyAt ?? Infinity;
  const leftMs = Math.max(0, emptyAt - now);
  if (leftMs > (known.has("disk") ? RELIEVED_MS : FULL_IN_MS)) return [];
  return [
    {
      identity: "disk",
      kind: "disk",
      severity: leftMs < DAY ? "page" : "ticket",
      since: now,
      title: `The disk will be full in about ${formatDuration(leftMs, 1)}`,
      outlook: `At the rate of the last days, new calls are refused from ${sentenceTime(emptyAt)} on. Free some space, or shorten retention.journal`,
      ...HEALTH,
    },
  ];
}

export function findPauses(survey: Survey): Finding[] {
  const paused = [...survey.engine.tables.limitRules.values()].filter(
    ({ concurrency, disabled }) => concurrency === 0 && !disabled,
  );
  return paused.slice(0, PAUSES_MAX).map(({ pattern, description, modifiedAt, refuse }) => {
    const name = shownPattern(pattern);
    const isScope = name === pattern;
    const [service = "", handler, ofKey] = name.split("/");
    // The store does not count by scope or key.
    const calls =
      isScope || ofKey !== undefined
        ? 0
        : survey.count(
            (group) =>
              group.status === "ready" &&
              group.service === service &&
              (handler === "*" || group.handler === handler),
          );
    const what = isScope ? `The scope ${name}` : handler === "*" ? service : name;
    return {
      identity: `pause ${pattern}`,
      kind: "pause",
      severity: "note",
      ...(isScope ? {} : { service }),
      since: modifiedAt,
      title: `${short(what)} is paused since ${sentenceTime(modifiedAt)}`,
      ...(calls === 0 ? {} : { impact: counted(calls, "call waits", "calls wait") }),
      ...(description === "" ? {} : { cause: short(description) }),
      outlook: `${refuse === true ? "Callers get 503" : "Calls queue up"} until someone ends the pause`,
      calls,
      tags: [],
      actions: [
        openAction(
          "End the pause",
          pageOf(["limits"]),
          "services",
          "resume",
          ...(isScope ? ["--scope", name] : [what]),
        ),
      ],
    };
  });
}
