/** Judges open invocations against code that may take them over. */

import { trialStart, usesRestateSdk, type Invocation } from "@holdfast/engine";
import {
  CheckTally,
  OPEN_STATUSES,
  verdictOfManifest,
  type CheckedInvocation,
  type CheckReport,
  type TrialSubject,
  type Verdict,
} from "@holdfast/protocol";

import type { Code, EngineAccess } from "../../engine/engine-access.ts";
import { eachMatch, type ReadFilter } from "../invocations/invocation-search.ts";

/** Most trials under way, and most bytes of their journals. Many, because the SDK waits a moment before some verdicts. */
const TRIALS_MAX = 500;
/** The same where each is a request to an app. */
const REQUESTS_MAX = 20;
const TRIAL_BYTES_MAX: number = 16 * 1024 * 1024;

export type CheckOptions = {
  /** Default: all open invocations. */
  readonly filter?: ReadFilter;
  /** Gets every verdict. It holds for the first `journalLength` entries, and the invocation may have gone on meanwhile. */
  readonly onVerdict?: (judged: { id: string; journalLength: number; verdict: Verdict }) => void;
  /** True for an invocation that is neither judged nor counted. */
  readonly isLeftOut?: (row: Readonly<Invocation>) => boolean;
  /** True ends the check early, with a report of what was judged. */
  readonly isStopped?: () => boolean;
};

/**
 * Asks `code` whether the open invocations of its services would go on there, and those that are bound to its id. It changes
 * nothing, and works in the engine's spare time. Code that cannot judge, or does not answer, makes the verdict "cannot tell".
 *
 * @param code A deployment, or an endpoint with the manifest that `engine.discover` found and any id from `engine.deploymentId`.
 */
export async function checkInvocations(
  engine: EngineAccess,
  code: Code,
  { filter = {}, onVerdict, isLeftOut, isStopped }: CheckOptions = {},
): Promise<CheckReport> {
  const { tables } = engine;
  const services = new Set(code.manifest.services.map(({ name }) => name));
  const tally = new CheckTally();
  const trials = engine.trialsOn(code);
  const trialsMax = code.manifest.wires[0] === "request-response" ? REQUESTS_MAX : TRIALS_MAX;
  const underWay = { count: 0, bytes: 0, onEnd: (): void => {} };
  const nextEnd = (): Promise<void> => new Promise((resolve) => (underWay.onEnd = resolve));
  const judge = async (row: Readonly<Invocation>): Promise<void> => {
    const { id, target, journalLength, journalBytes } = row;
    const invocation = checkedInvocation(row);
    let verdict: Verdict | undefined = verdictOfManifest(code.manifest, subjectOf(row));
    if (verdict === undefined) {
      const journal = tables.journal(row);
      const answer = trials.judge(
        { ...trialStart(tables, row, journal, engine.now()), deployment: code.id },
        journal,
      );
      underWay.count += 1;
      underWay.bytes += journalBytes;
      verdict = await answer;
      underWay.count -= 1;
      underWay.bytes -= journalBytes;
      underWay.onEnd();
    }
    tally.add(target, invocation, verdict);
    onVerdict?.({ id, journalLength, verdict });
  };
  const defects: unknown[] = [];
  try {
    for await (const row of openInvocations(engine, filter)) {
      if (defects.length > 0 || isStopped?.() === true) break;
      if (isLeftOut?.(row) === true) continue;
      if (services.has(row.target.service) || row.deployment === code.id)
        judge(row).catch((error: unknown) => defects.push(error));
      else tally.addOther(row.target.service);
      await trials.room();
      while (underWay.count >= trialsMax || underWay.bytes >= TRIAL_BYTES_MAX) await nextEnd();
    }
    while (underWay.count > 0) await nextEnd();
  } finally {
    trials.close();
  }
  if (defects.length > 0) throw defects[0];
  return tally.report();
}

/** Each as it is at that moment, in the engine's spare time. */
export async function* openInvocations(
  engine: EngineAccess,
  filter: ReadFilter,
): AsyncGenerator<Readonly<Invocation>, void, void> {
  for await (const matches of eachMatch(engine, { status: OPEN_STATUSES, ...filter })) {
    for (const { id } of matches) {
      await engine.pause();
      const row = engine.tables.invocations.get(id);
      if (row !== undefined && row.status !== "completed") yield row;
    }
  }
}

export function subjectOf(row: Readonly<Invocation>): TrialSubject {
  const { service, handler, kind } = row.target;
  return { service, handler, kind, usesRestateSdk: usesRestateSdk(row) };
}

export function checkedInvocation({ id, target, extras }: Readonly<Invocation>): CheckedInvocation {
  const tags = extras?.tags;
  return {
    id,
    ...(target.kind === "plain" ? {} : { key: target.key }),
    ...(tags === undefined ? {} : { tags }),
  };
}
