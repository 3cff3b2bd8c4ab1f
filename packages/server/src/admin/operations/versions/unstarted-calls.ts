/**
 * Keeps delayed and queued calls off a new deployment with which they are incompatible. `replayCheckUnstartedCall` enforces this when a call
 * starts. `pinIncompatibleCalls` decides earlier, so that a deployment that these calls need does not appear drained.
 *
 * A replay runs the handler's code outside of steps. Unless the release was registered with a check, only its manifest is
 * consulted.
 */
import {
  toObjectRowKey,
  checkCanRunOnDeployment,
  releaseHistory,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import { finalVerdict, manifestReplayFinding, type Verdict } from "@holdfast/protocol";

import {
  acceptedAt,
  readDocument,
  earlierDeployments,
  type EngineAccess,
  type ReplayChecker,
  type IncompatibleStartInfo,
  submitDocuments,
} from "../../../runtime/index.ts";
import { eachOpenInvocation, HTTP_REPLAY_CONCURRENCY } from "../check/compatibility-check.ts";
import { ReplayBaselines } from "../check/replay-baselines.ts";
import { toReplayCase, runReplayCheckWithEvents } from "../check/replay-cases.ts";
import { allowsReplays, checkedCallsDocument } from "../deployments/waiting-calls.ts";
import { startingEvents } from "../invocations/starting-events.ts";
import { isEndpointDown } from "../registry/deployment-lookup.ts";

/** The calls that the background pass has replayed against `release` and accepted, with their `replayInputs`. */
type AcceptedCalls = { readonly release: number; readonly calls: Map<string, string> };

/** The accepted calls of each engine, by service. */
const acceptedCalls = new WeakMap<EngineAccess, Map<string, AcceptedCalls>>();

function acceptedCallsOf(engine: EngineAccess, service: string): Map<string, string> {
  const release = releaseHistory(engine.tables, service)?.changes.at(-1)?.release ?? 0;
  const services = acceptedCalls.get(engine) ?? new Map<string, AcceptedCalls>();
  acceptedCalls.set(engine, services);
  let accepted = services.get(service);
  if (accepted?.release !== release) services.set(service, (accepted = { release, calls: new Map() }));
  return accepted.calls;
}

/** Returns a string that changes with the stored data that a replay of the call can read. */
function replayInputs({ objects }: Tables, { target, journalLength }: Readonly<Invocation>): string {
  const object = target.kind === "plain" ? undefined : objects.get(toObjectRowKey(target));
  const settled = [...(object?.promises.values() ?? [])].filter(({ result }) => result !== undefined);
  return `${journalLength} ${object?.stateVersion ?? 0} ${settled.length}`;
}

function isBatch(tables: Tables, row: Readonly<Invocation>): boolean {
  // Only the events of a batch have a length.
  return startingEvents(tables, row)[0]?.[3] !== undefined;
}

/** Returns the first deployment that responds. */
async function firstReachable(
  engine: EngineAccess,
  ids: readonly string[],
  probes: Probes,
): Promise<string | undefined> {
  for (const id of ids) {
    const code = engine.tables.deployments.get(id);
    if (code === undefined) continue;
    const probe = probes.get(id) ?? isEndpointDown(engine, code);
    probes.set(id, probe);
    if (!(await probe)) return id;
  }
  return undefined;
}

/** Whether each deployment has failed to respond. */
type Probes = Map<string, Promise<boolean>>;

/** Implements `StartCompatibilityCheck`. */
export async function replayCheckUnstartedCall(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  checker: ReplayChecker,
): Promise<IncompatibleStartInfo | undefined> {
  const accepted = acceptedCallsOf(engine, row.target.service);
  const baselines = new ReplayBaselines(engine);
  try {
    if (accepted.get(row.id) === replayInputs(engine.tables, row)) return undefined;
    return await checkCall(engine, row, checker, baselines, new Map());
  } finally {
    accepted.delete(row.id);
    baselines.close();
  }
}

async function checkCall(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  checker: ReplayChecker,
  baselines: ReplayBaselines,
  probes: Probes,
): Promise<IncompatibleStartInfo | undefined> {
  const { tables } = engine;
  const { service } = row.target;
  const code = tables.deployments.get(tables.service(service)?.deployment ?? "");
  if (code === undefined) return undefined;
  const earlier = earlierDeployments(tables, service, acceptedAt(row)).filter(
    (id) => checkCanRunOnDeployment(tables, id, row) === undefined,
  );
  // An attempt that is being held back has not run.
  const call = toReplayCase(engine, { ...row, attempt: 0 }, true);
  const known = manifestReplayFinding(code.manifest, {
    ...call.subject,
    ...(isBatch(tables, row) && { isBatch: true }),
  });
  if (known?.kind === "stops") {
    // Without its handler, the call runs no code, and it resumes automatically when a release restores the handler.
    const fallback = await firstReachable(engine, earlier, probes);
    return fallback === undefined ? undefined : { reason: known.reason, fallback };
  }
  if (known !== undefined || !allowsReplays(tables, service)) return undefined;
  const input = call.input();
  const [accepted, inputs] = [acceptedCallsOf(engine, service), replayInputs(tables, row)];
  const accept = (): void => {
    // More events can arrive before the call starts, so a call that waits for one is checked again then.
    if (!input.events?.all.length) accepted.set(row.id, inputs);
  };
  const verdict = await runReplayCheckWithEvents(checker, input, code.id);
  const { outlook }: Verdict = verdict;
  if (
    verdict.kind !== "stops" &&
    outlook?.failure === undefined &&
    !outlook?.untaken.length &&
    !outlook?.rejected?.length
  ) {
    if (verdict.kind === "goes-on" || verdict.cause !== "unreachable") accept();
    return undefined;
  }
  let rejection: IncompatibleStartInfo | undefined;
  let wasCompared = false;
  // The previous release may fail too, so go back as far as the release that accepted the call.
  for (const current of earlier) {
    const baseline = await baselines.of({ ...call, current }, input);
    if (baseline === "unreachable" || baseline === "incompatible") continue;
    wasCompared = true;
    const compared = finalVerdict(verdict, baseline);
    if (compared.kind !== "stops") continue;
    rejection = { reason: compared.reason, fallback: current };
    if (baseline?.failure === undefined || baseline.failure.followsTimeout) break;
  }
  if (wasCompared && rejection === undefined) accept();
  if (verdict.kind !== "stops" || wasCompared) return rejection;
  return { reason: verdict.reason, fallback: undefined };
}

/**
 * Pins the service's incompatible delayed and queued calls to an earlier deployment that can run them. A document records the
 * finished pass, so that a server start does not repeat it.
 */
export async function pinIncompatibleCalls(
  engine: EngineAccess,
  service: string,
  isClosed: () => boolean,
): Promise<void> {
  const { tables } = engine;
  const code = tables.deployments.get(tables.service(service)?.deployment ?? "");
  const hasFallback = (createdAt: number): boolean =>
    earlierDeployments(tables, service, createdAt).some((id) => tables.deployments.get(id) !== undefined);
  if (code === undefined || !hasFallback(0)) return;
  const isStopped = (): boolean => isClosed() || tables.service(service)?.deployment !== code.id;
  const change = releaseHistory(tables, service)?.changes.at(-1);
  const pass = checkedCallsDocument(tables, service);
  if (readDocument(tables, pass.key) === pass.text) return;
  const createdBefore = (change?.at ?? 0) + 1;
  const probes: Probes = new Map();
  const rows = eachOpenInvocation(engine, {
    service,
    createdBefore,
    status: ["scheduled", "queued", "ready"],
  });
  const [checker, baselines] = [engine.openReplayChecker(code), new ReplayBaselines(engine)];
  const work = async (): Promise<void> => {
    for await (const row of rows) {
      if (isStopped()) return;
      if (row.deployment !== undefined || !hasFallback(row.createdAt)) continue;
      const { id, journalLength } = row;
      const deployment = (await checkCall(engine, row, checker, baselines, probes))?.fallback;
      if (deployment === undefined || isStopped() || tables.invocations.get(id)?.deployment !== undefined)
        continue;
      const revision = tables.deployments.get(deployment)?.revisions[service] ?? 0;
      await engine.propose({ kind: "move", id, deployment, revision, journalLength, resumes: false });
    }
  };
  const results = await Promise.allSettled(Array.from({ length: HTTP_REPLAY_CONCURRENCY }, work));
  checker.close();
  baselines.close();
  for (const result of results) if (result.status === "rejected") throw result.reason;
  if (!isStopped()) submitDocuments(engine, [pass]);
}
