/** Finds calls that fail and are tried again, or are paused: a handler that fails for many, or a few poisoned calls. */

import { failureGroupOf, failureSeen, newestFailure, type Tables } from "@holdfast/engine";
import {
  DAY,
  HANDLER_RULE,
  HOUR,
  MINUTE,
  counted,
  sentenceTime,
  type IncidentAction,
  type IncidentSeverity,
} from "@holdfast/protocol";
import { failingSince } from "@holdfast/storage";

import {
  describeAction,
  mostCommon,
  nameOf,
  pageOf,
  pauseAction,
  resumeAction,
  short,
  type Finding,
  type Handler,
} from "./finding.ts";
import { beginningOf } from "./release.ts";
import { isOf, tagsOf, type Row, type Seen, type Survey } from "./survey.ts";

/** A call that has failed for less than this may only have met a hiccup. */
const LASTING_MS = MINUTE;
/** Fewer calls than this are poisoned ones, whatever the others do. From the second number on they are not. */
const FEW = 3;
const MANY = 10;
/** The newest calls of a handler, which tell whether it fails for everybody. */
const NEWEST = 20;
/** A few calls need someone when they have been paused, or have held up a queue, for this long. */
const LEFT_MS = HOUR;
/** The mean of the random part that the fold adds to each wait. */
const SPREAD = 7 / 6;

type Stopped = Seen & {
  readonly since: number;
  readonly group: string;
  readonly cause: string;
  readonly deployment: string;
  /** Another one after a roll back, until it has been tried again. */
  readonly failedOn: string;
  readonly pausedAt: number | undefined;
  readonly end: TriesEnd | undefined;
};
type TriesEnd = { readonly at: number; readonly how: "pause" | "kill" };
type Held = Seen & { readonly since: number };

const STOPPED = ["backing-off", "paused"];

export function failingIdentity(handler: Handler): string {
  return `failing ${nameOf(handler)}`;
}

/** `away`: deployments that do not answer. Their calls are another finding. */
export async function findStoppedCalls(survey: Survey, away: ReadonlySet<string>): Promise<Finding[]> {
  const findings: Finding[] = [];
  // Under a pause or a limit, a call that has failed is ready until its next try.
  const isKnown = (handler: Handler): boolean => survey.known.has(failingIdentity(handler));
  const handlers = survey.handlers(
    (group) =>
      !away.has(group.deployment) &&
      (STOPPED.includes(group.status) ||
        group.status === "running" ||
        (group.status === "ready" && isKnown(group))),
  );
  for (const [handler, limit] of handlers) {
    const { failing, held, unread } = await readStopped(survey, handler, limit, away);
    const severity = await severityOf(survey, handler, failing);
    const began = Math.min(...mostCommon(failing, ({ group }) => group).map(({ since }) => since));
    const since = Math.min(began, survey.known.get(failingIdentity(handler)) ?? began);
    // What failed before for another cause stays what it was.
    const { many = [], few = [] } = Object.groupBy(failing, (one) =>
      severity !== "note" && one.since >= since - LASTING_MS ? "many" : "few",
    );
    if (many.length > 0) findings.push(await manyFail(survey, handler, many, { severity, since, unread }));
    if (few.length > 0) findings.push(await fewFail(survey, handler, few, many.length > 0 ? 0 : unread));
    if (held.length > 0)
      findings.push(await pausedRuns(survey, handler, held, failing.length > 0 ? 0 : unread));
  }
  return findings;
}

async function readStopped(survey: Survey, handler: Handler, limit: number, away: ReadonlySet<string>) {
  const { tables } = survey.engine;
  const [failing, held] = [new Map<string, Stopped>(), new Map<string, Held>()];
  const stored = (status: readonly string[]): number =>
    survey.count(
      (group) => isOf(handler)(group) && status.includes(group.status) && !away.has(group.deployment),
    );
  const searches = [STOPPED, ["running"], ...(survey.known.has(failingIdentity(handler)) ? [["ready"]] : [])];
  for (const status of searches.filter((each) => stored(each) > 0)) {
    const age = status === STOPPED ? {} : { createdBefore: survey.now - LASTING_MS / 2 };
    for await (const row of survey.rows({ ...handler, status, ...age }, limit)) {
      if (row.status === "completed" || survey.explained.has(row.id) || away.has(row.deployment ?? ""))
        continue;
      const pause =
        row.status === "paused" ? row.events.findLast(({ kind }) => kind === "paused") : undefined;
      const stopped = stoppedOf(survey, tables, row, pause?.at);
      if (stopped !== undefined) failing.set(row.id, stopped);
      else if (pause !== undefined) held.set(row.id, { ...survey.see(row), since: pause.at });
    }
  }
  return {
    failing: [...failing.values()],
    held: [...held.values()],
    unread: Math.max(0, stored(STOPPED) - limit),
  };
}

function stoppedOf(
  survey: Survey,
  tables: Tables,
  row: Row,
  pausedAt: number | undefined,
): Stopped | undefined {
  const seen = failureSeen(row, () => tables.journalFromEnd(row));
  // Its handlers were away, and are back.
  if (seen === undefined || newestFailure(row)?.code === "deployment-unavailable") return undefined;
  const steps = [...row.open.values()].filter(({ failures }) => failures > 0);
  return {
    ...survey.see(row),
    since: steps.reduce((first, { since }) => Math.min(first, since), Math.min(seen.at, failingSince(row))),
    group: failureGroupOf(row, seen),
    cause: short(seen.where === "" ? seen.message : `${seen.where}: ${seen.message}`),
    deployment: row.deployment ?? "",
    failedOn: (STOPPED.includes(row.status) ? row.deployment : row.recordedOn || row.deployment) ?? "",
    pausedAt,
    end: pausedAt === undefined ? triesEnd(tables, row, survey.now) : undefined,
  };
}

/** Undefined if the handler's policy does not count these failures: a step has its own. */
function triesEnd(
  tables: Tables,
  { deployment, target, retryCount, nextRetryAt }: Row,
  now: number,
): TriesEnd | undefined {
  if (retryCount === 0) return undefined;
  const policy = tables.handlerSettings(deployment, target.service, target.handler).retryPolicy;
  let at = Math.max(now, nextRetryAt);
  for (let failures = retryCount + 1, wait = 0; failures < policy.maxAttempts; failures++) {
    const next = Math.min(policy.maxIntervalMs, policy.initialIntervalMs * policy.factor ** (failures - 1));
    const isLast = next === wait || failures > retryCount + 100;
    wait = next;
    at += SPREAD * wait * (isLast ? policy.maxAttempts - failures : 1);
    if (isLast) break;
  }
  return { at, how: policy.onMaxAttempts };
}

async function severityOf(
  survey: Survey,
  handler: Handler,
  failing: readonly Stopped[],
): Promise<IncidentSeverity> {
  const { now, engine } = survey;
  const lasting = failing.filter(({ since }) => now - since >= LASTING_MS);
  const known = survey.known.get(failingIdentity(handler));
  const goesOn =
    known !== undefined && failing.filter(({ since }) => since >= known - LASTING_MS).length >= FEW;
  if (lasting.length < FEW) return goesOn ? "ticket" : "note";
  const query = { ...handler, createdBefore: now - LASTING_MS, order: "newest", limit: NEWEST } as const;
  const ids = new Set(failing.map(({ id }) => id));
  const fails = (await engine.store.searchInvocations(query)).flatMap(({ id, columns }) =>
    ids.has(id) || columns.reason === "retry" ? [true] : columns.result === "success" ? [false] : [],
  );
  const isEverybody =
    (fails.length >= FEW && fails.slice(0, FEW).every(Boolean)) ||
    fails.filter(Boolean).length >= Math.max(FEW + 2, fails.length / 2);
  // Long workflows fail at a late step, while their newest calls are well.
  const isSudden = lasting.filter(({ since }) => now - since < HOUR).length >= MANY;
  const tags = tagsOf(lasting, {});
  const isOneCustomer =
    lasting.length < MANY && tags.length > 0 && tags.every(({ distinct }) => distinct === 1);
  if (isEverybody || isSudden) return isOneCustomer ? "ticket" : "page";
  return goesOn || lasting.length >= MANY ? "ticket" : "note";
}

function listOf(handler: Handler): Readonly<Record<string, string>> {
  return { ...handler, status: "backing-off,paused,running,ready" };
}

async function manyFail(
  survey: Survey,
  handler: Handler,
  calls: readonly Stopped[],
  { severity, since, unread }: Pick<Finding, "severity" | "since"> & { readonly unread: number },
): Promise<Finding> {
  const { who, behind, queued: _queued, ...hit } = await survey.hit(calls, listOf(handler), unread);
  const usual = mostCommon(calls, ({ group }) => group);
  const { words, rollBack } = await beginningOf(
    survey,
    handler,
    usual.map(({ failedOn }) => failedOn),
    since,
  );
  const current = survey.engine.tables.service(handler.service)?.deployment;
  const areLeftBehind = calls.every(({ deployment }) => deployment !== current);
  const others = calls.length - usual.length;
  const isPaused = [`${handler.service}/*`, nameOf(handler)].some((name) => {
    const rule = survey.engine.tables.limitRules.get(HANDLER_RULE + name);
    return rule?.concurrency === 0 && !rule.disabled;
  });
  return {
    identity: failingIdentity(handler),
    kind: "failing",
    severity,
    ...handler,
    since,
    title: `${nameOf(handler)} fails ${words}`,
    impact: `${who} fail${areLeftBehind ? " on code that new calls no longer use" : ""}${behind}`,
    cause: `${usual.at(-1)?.cause}${others === 0 ? "" : ` (and ${counted(others, "call")} with other errors)`}`,
    outlook: isPaused
      ? "The handler is paused, so their tries go on only when that has ended"
      : outlookOf(calls, survey.now),
    ...hit,
    actions: [
      ...(rollBack === undefined ? [] : [rollBack]),
      ...(areLeftBehind ? [resumeAction("move", handler)] : isPaused ? [] : [pauseAction(handler.service)]),
      ...tryAgain(handler, calls),
    ],
  };
}

async function fewFail(
  survey: Survey,
  handler: Handler,
  calls: readonly Stopped[],
  unread: number,
): Promise<Finding> {
  const { who, behind, queued, ...hit } = await survey.hit(calls, listOf(handler), unread);
  const since = Math.min(...calls.map((one) => one.since));
  const leftAt = Math.min(
    queued > 0 ? since : Infinity,
    ...calls.map(({ pausedAt }) => pausedAt ?? Infinity),
  );
  const only = calls.length + unread === 1 ? calls[0] : undefined;
  return {
    identity: `poisoned ${nameOf(handler)}`,
    kind: "poisoned",
    severity: survey.now - leftAt >= LEFT_MS ? "ticket" : "note",
    ...handler,
    since,
    title: `${counted(calls.length + unread, "call")} of ${nameOf(handler)} ${only === undefined ? "fail" : "fails"} since ${sentenceTime(since)}`,
    impact: who + behind,
    cause: mostCommon(calls, ({ group }) => group)[0]?.cause ?? "",
    outlook: outlookOf(calls, survey.now),
    ...hit,
    ...(only === undefined ? {} : { page: pageOf(["invocations", only.id]) }),
    actions: [
      ...(only === undefined ? [] : [describeAction("Look at it", only.id)]),
      ...tryAgain(handler, calls),
    ],
  };
}

/** Somebody has paused them, so they are planned until they seem forgotten. */
async function pausedRuns(
  survey: Survey,
  handler: Handler,
  calls: readonly Held[],
  unread: number,
): Promise<Finding> {
  const { who, behind, queued, ...hit } = await survey.hit(calls, { ...handler, status: "paused" }, unread);
  const since = Math.min(...calls.map((one) => one.since));
  const count = calls.length + unread;
  return {
    identity: `paused-runs ${nameOf(handler)}`,
    kind: "paused-runs",
    severity: survey.now - since >= (queued > 0 ? LEFT_MS : DAY) ? "ticket" : "note",
    ...handler,
    since,
    title: `${counted(count, "call")} of ${nameOf(handler)} ${count === 1 ? "is" : "are"} paused since ${sentenceTime(since)}`,
    impact: who + behind,
    outlook: "What is paused stays so until someone resumes or cancels it",
    ...hit,
    actions: [resumeAction("resume", handler)],
  };
}

function tryAgain(handler: Handler, calls: readonly Stopped[]): IncidentAction[] {
  const kinds = new Set(calls.map(({ pausedAt }) => (pausedAt === undefined ? "retry" : "resume")));
  return Array.from(kinds, (kind) => resumeAction(kind, handler));
}

function outlookOf(calls: readonly Stopped[], now: number): string {
  const paused = calls.filter(({ pausedAt }) => pausedAt !== undefined).length;
  const [they, their] = calls.length === 1 ? ["it is", "Its"] : ["they are", "Their"];
  if (paused === calls.length) return "What is paused is not tried again until someone resumes it";
  const already = paused === 0 ? "" : `. ${counted(paused, "is", "are")} paused already`;
  const ends = calls.flatMap(({ end }) => end ?? []).toSorted((a, b) => a.at - b.at);
  const [first, last] = [ends[0], ends.at(-1)];
  if (first === undefined || last === undefined)
    return `${their} tries go on as long as the step's own policy says${already}`;
  if (last.at - now > 365 * DAY) return `${their} tries go on without an end${already}`;
  const [from, to] = [sentenceTime(first.at), sentenceTime(last.at)];
  const when = from === to ? `at about ${from}` : `between ${from} and ${to}`;
  const then =
    first.how === "pause" ? "paused, and nothing is lost" : "ended with the error, which callers get";
  return `${their} tries end ${when}. Then ${they} ${then}${already}`;
}
