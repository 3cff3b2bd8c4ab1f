/** Finds calls whose code no deployment serves: those that the version watch reports, and delayed sends to unreachable handlers. */

import { IN_PROCESS_SCHEME, type DeploymentRow, lastAttemptFailure } from "@holdfast/engine";
import {
  MINUTE,
  OPEN_STATUSES,
  formatIncidentTime,
  redactUrlsInText,
  type IncompatibleGroup,
  type CompatibilityReport,
  type IncidentAction,
  redactMessage,
} from "@holdfast/protocol";

import {
  handlerDeploymentRef,
  lacksCompatibleCode,
  isEndpointDown,
  isMismatchedWithOtherDeployment,
  latestDeploymentToMoveTo,
  CODE_REPLACEMENT_WARNING,
} from "../../admin/index.ts";
import { STUCK_STATUSES } from "./failing-call-reader.ts";
import { formatHandler, consoleHref, shortenText, type Finding } from "./finding.ts";
import type { IncidentCall, ScannedCall, InvocationScan } from "./invocation-scan.ts";
import {
  isSafeToMoveCalls,
  lastRollbackOf,
  moveCallsWarning,
  suggestUnreachableRollback,
} from "./release-attribution.ts";
import { suggestMoveCalls, suggestPage, type IncidentMoveAdvice } from "./suggested-actions.ts";

/** The time within which a planned restart of a handler process is expected to finish. */
const RESTART_MS = 2 * MINUTE;
/**
 * The probe intervals for deployments that have only delayed sends. `PROBE_MS` applies after a successful probe, and
 * `REPROBE_MS` after a failed one.
 */
const PROBE_MS = 15 * MINUTE;
const REPROBE_MS = MINUTE;
/** How long a check waits for the probes. Later responses count in the next check. */
const RESPONSE_MS = 1_000;
/** The maximum number of findings of each kind, and of rows read for each finding. */
const FINDINGS_MAX = 20;
const ROWS = 200;
/** The number of overdue calls at which callers are assumed to notice the outage. */
const DUE_MIN = 3;

export type UnservedCheckResult = {
  readonly away: ReadonlySet<string>;
  readonly report: CompatibilityReport | undefined;
};

type Read = { readonly seen: readonly ScannedCall[]; readonly due: number; readonly firstStart: number };

const LIST = suggestPage("List the unserved calls", consoleHref(["services"]), "deployments", "unserved");
/** The outlook for calls whose attempts are failing, as opposed to calls that are waiting for an attempt. */
const FAILING_FORECAST =
  "The calls cannot resume until a deployment serves their code. A call that runs out of retries is paused or killed, depending on its retry policy";

const MOVE_WARNING =
  "Restart the handlers instead if you can. Without them, the check cannot detect whether the newest code uses different items or IDs than the completed steps did.";

export class UnservedCallDetector {
  /** The last probe of each deployment. */
  readonly #probes = new Map<string, { at: number; isSilent: boolean }>();

  async find(scan: InvocationScan, { away, report }: UnservedCheckResult): Promise<Finding[]> {
    const { tables } = scan.engine;
    const findings: Finding[] = [];
    for (const id of [...new Set([...away, ...(await this.#unresponsive(scan))])].slice(0, FINDINGS_MAX)) {
      const row = tables.deployments.get(id);
      const found = row === undefined ? undefined : await switchedOff(scan, row);
      if (found !== undefined) findings.push(found);
    }
    for (const group of report?.groups.slice(0, FINDINGS_MAX) ?? []) {
      const { service, handler, count, invocations, reason, edit } = group;
      const { seen, due, firstStart } = await read(
        scan,
        scan.rowsOf(invocations.slice(0, ROWS).map(({ id }) => id)),
      );
      if (seen.length === 0) continue;
      const list = { service, handler, status: OPEN_STATUSES.join() };
      const {
        who,
        behind,
        queued: _queued,
        ...hit
      } = await scan.impactOf(seen, list, Math.max(0, count - ROWS));
      const moves = movesToHandler(scan, group, seen);
      // The group's detail can quote payloads, and has no error code by which it could be redacted.
      const row = group.detail === undefined ? undefined : tables.invocations.get(invocations[0]?.id ?? "");
      const failure = row && lastAttemptFailure(row);
      const detail = failure && redactMessage(failure.message, failure.code);
      findings.push({
        identity: `unserved ${formatHandler(group)} ${group.cause}`,
        kind: "unserved",
        severity: due >= DUE_MIN ? "page" : "ticket",
        service,
        handler,
        since: scan.now,
        title: `Calls to ${formatHandler(group)} have no compatible deployment`,
        impact: who + behind,
        cause: shortenText([reason, detail?.replace(/\.$/, ""), edit].filter(Boolean).join(". ")),
        outlook: groupForecast(group, firstStart) + (moves?.advice ?? ""),
        ...hit,
        actions: [...(moves?.actions ?? []), LIST],
        ...onOtherDeployment(scan, group, seen),
        ...afterRollback(scan, group, seen, firstStart),
      });
    }
    await explainUnlisted(scan, findings);
    return findings;
  }

  /**
   * Probes the deployments that delayed sends will use, and returns those that do not respond. Without a probe, nothing
   * contacts such a deployment until a send is due, which may be a month away.
   */
  async #unresponsive({ engine, groups, now }: InvocationScan): Promise<readonly string[]> {
    const { tables, clock } = engine;
    const needed = new Set(
      groups.flatMap(({ status, service }) =>
        status === "scheduled" ? (tables.service(service)?.deployment ?? []) : [],
      ),
    );
    for (const id of this.#probes.keys()) if (!needed.has(id)) this.#probes.delete(id);
    const questions = Array.from(needed, async (id) => {
      const row = tables.deployments.get(id);
      const lastProbe = this.#probes.get(id) ?? { at: -Infinity, isSilent: false };
      if (row === undefined || now - lastProbe.at < (lastProbe.isSilent ? REPROBE_MS : PROBE_MS)) return;
      this.#probes.set(id, lastProbe);
      lastProbe.at = now;
      lastProbe.isSilent = await isEndpointDown(engine, row);
    });
    const { promise: late, resolve: giveUp } = Promise.withResolvers<void>();
    const stop = clock.after(RESPONSE_MS, giveUp);
    await Promise.race([Promise.all(questions), late]);
    stop();
    return [...this.#probes].flatMap(([id, lastProbe]) => (lastProbe.isSilent ? [id] : []));
  }
}

/** Suggests a move if the calls' deployment lacks their handler and the latest deployment has it. */
function movesToHandler(
  { engine }: InvocationScan,
  group: IncompatibleGroup,
  seen: readonly ScannedCall[],
): IncidentMoveAdvice | undefined {
  const { cause, service, handler } = group;
  const row = engine.tables.invocations.get(seen[0]?.id ?? "");
  if (cause !== "handler-gone" || row?.deployment === undefined) return undefined;
  if (
    latestDeploymentToMoveTo(engine.tables, handlerDeploymentRef(row)) === undefined ||
    !isSafeToMoveCalls(engine, service, handler)
  )
    return undefined;
  const { deployment } = row;
  return suggestMoveCalls(seen, () => ({ service, handler, deployment }), moveCallsWarning(engine, group));
}

/** Returns the title and outlook for calls whose journals come from another deployment. No code has to be restored for them. */
function onOtherDeployment(
  { engine }: InvocationScan,
  group: IncompatibleGroup,
  [first]: readonly ScannedCall[],
): Pick<Finding, "title" | "outlook"> | undefined {
  const row = engine.tables.invocations.get(first?.id ?? "");
  if (group.cause !== "replaced" || row === undefined || !isMismatchedWithOtherDeployment(row))
    return undefined;
  return {
    title: `Calls to ${formatHandler(group)} were restarted or resumed on an incompatible deployment`,
    outlook:
      "The calls cannot continue on this deployment. A call that runs out of retries is paused or killed, depending on its retry policy",
  };
}

/**
 * Returns the title and outlook for calls that were sent before a rollback and cannot start on the rollback's target. The
 * release that was rolled back may still be running.
 */
function afterRollback(
  { engine }: InvocationScan,
  group: IncompatibleGroup,
  [first]: readonly ScannedCall[],
  firstStart: number,
): Pick<Finding, "title" | "outlook"> | undefined {
  const rollback = lastRollbackOf(engine, group.service);
  const row = engine.tables.invocations.get(first?.id ?? "");
  if (rollback === undefined || row === undefined || row.createdAt > rollback.at || row.commandCount > 1)
    return undefined;
  const { from, to } = rollback;
  if ((row.deployment ?? to.deployment) !== to.deployment || row.createdAt < Date.parse(to.registeredAt))
    return undefined;
  return {
    title: `Calls to ${formatHandler(group)} cannot run on ${to.name}, after the rollback from ${from.info.name}`,
    outlook: describeForecast(
      firstStart,
      `${FAILING_FORECAST}. They were sent before the rollback, so register a fixed release that accepts them`,
    ),
  };
}

function groupForecast({ cause }: IncompatibleGroup, firstStart: number): string {
  if (cause === "replaced") return `${FAILING_FORECAST}. ${CODE_REPLACEMENT_WARNING}`;
  return describeForecast(firstStart, cause === "handler-gone" ? FAILING_FORECAST : undefined);
}

/**
 * Marks recently stopped calls as explained. The version watch's report can be out of date, and calls that have stopped for
 * the same reason since that report must not open a second incident.
 */
async function explainUnlisted(scan: InvocationScan, findings: readonly Finding[]): Promise<void> {
  for (const { service, handler } of findings) {
    if (service === undefined || handler === undefined) continue;
    for await (const row of scan.rows({ service, handler, status: STUCK_STATUSES }, ROWS, "newest"))
      if (lacksCompatibleCode(row)) scan.explained.add(row.id);
  }
}

async function read(
  scan: InvocationScan,
  ...searches: ReadonlyArray<AsyncIterable<IncidentCall>>
): Promise<Read> {
  const seen: ScannedCall[] = [];
  let [due, firstStart] = [0, Infinity];
  for (const rows of searches) {
    for await (const row of rows) {
      if (row.status === "completed" || scan.explained.has(row.id)) continue;
      seen.push(scan.summarize(row));
      if (row.status === "scheduled") firstStart = Math.min(firstStart, row.scheduledAt);
      else if (row.status !== "suspended") due += 1;
    }
  }
  return { seen, due, firstStart: due > 0 ? Infinity : firstStart };
}

async function switchedOff(
  scan: InvocationScan,
  { id, url, manifest, live }: Readonly<DeploymentRow>,
): Promise<Finding | undefined> {
  const { engine } = scan;
  const names = manifest.services.map(({ name }) => name);
  const current = names.filter((name) => engine.tables.service(name)?.deployment === id);
  const delayedOf = (service: string): number =>
    scan.count((group) => group.service === service && group.status === "scheduled");
  const awaited = current.filter((name) => delayedOf(name) > 0);
  const { seen, due, firstStart } = await read(
    scan,
    scan.rows({ deployment: id, status: ["running", "backing-off", "paused"] }, ROWS),
    scan.rows({ deployment: id, status: ["suspended", "ready"] }, ROWS),
    ...awaited.slice(0, 3).map((service) => scan.rows({ service, status: ["scheduled"] }, ROWS)),
  );
  const service = seen[0]?.service;
  if (service === undefined) return undefined;
  const total = awaited.reduce((sum, name) => sum + delayedOf(name), live);
  const list = live > 0 ? { deployment: id, status: OPEN_STATUSES.join() } : { service, status: "scheduled" };
  const {
    who,
    behind,
    queued: _queued,
    ...hit
  } = await scan.impactOf(seen, list, seen.length < ROWS ? 0 : Math.max(0, total - seen.length));
  const services = shortenText([...new Set(seen.map((one) => one.service))].join(", "));
  const rejection = engine.health().deploymentRefusals?.get(id);
  const rollBack = current.includes(service) ? await suggestUnreachableRollback(engine, service) : undefined;
  const mayMove =
    current.length === 0 &&
    [...new Set(seen.map((one) => one.service))].every((name) => isSafeToMoveCalls(engine, name));
  const moves = mayMove ? suggestMoveCalls(seen, () => ({ deployment: id }), MOVE_WARNING) : undefined;
  return {
    identity: `unserved ${id}`,
    kind: "unserved",
    severity: due >= (current.length > 0 ? 1 : DUE_MIN) ? "page" : "ticket",
    service,
    since: scan.now,
    // Allow a grace period for busy handlers, which are briefly unreachable on every restart. Idle handlers need none,
    // because a probe rarely coincides with a restart.
    ...(live > 0 ? { graceMs: RESTART_MS } : {}),
    title:
      live > 0
        ? `The handlers of ${services} are unreachable`
        : `Delayed calls are waiting for ${services}, whose handlers are unreachable`,
    impact: who + behind,
    cause: shortenText(
      rejection ??
        `The deployment at ${redactUrlsInText(url)} (${id}) did not respond. Start the handler process, or change the deployment's address`,
    ),
    outlook: describeForecast(firstStart) + (moves?.advice ?? ""),
    ...hit,
    actions: [
      ...(moves?.actions ?? []),
      ...(rollBack === undefined ? [] : [rollBack]),
      suggestPage("Inspect the deployment", consoleHref(["services"]), "deployments", "describe", id),
      ...(url.startsWith(IN_PROCESS_SCHEME) ? [] : [addressAction(id)]),
    ],
  };
}

function addressAction(id: string): IncidentAction {
  return {
    ...suggestPage(
      "Change the deployment's address (replace URL)",
      consoleHref(["services"]),
      "deployments",
      "move",
      id,
      "URL",
    ),
    caution: "The new address must serve the same code, because in-flight calls are not checked against it.",
  };
}

function describeForecast(
  firstStart: number,
  then = "The calls wait until a deployment serves their code. No work is lost",
): string {
  const first =
    firstStart === Infinity ? "" : `The earliest call found is due at ${formatIncidentTime(firstStart)}. `;
  return first + then;
}
