/**
 * Decides which random values a restart changes. A value changes only if every step after its draw was undone or had no effect.
 * The journal shows how many values the handler had drawn before each command, but not which of them the command used.
 */
import type { PausableWork, RestartInheritance, Tables } from "@holdfast/engine";
import {
  ALL_STEPS_ID,
  commandBodyHash,
  commandIdentity,
  MessageType,
  stepDedupName,
} from "@holdfast/protocol";

import type { JournalAnalysis } from "../journal/command-history.ts";
import { BYTES_PER_WORK_UNIT } from "../journal/cooperative-work.ts";
import { isCancelStep, isStateRead, stepLabel, type Step } from "../journal/journal-step.ts";
import { callsBefore } from "./plan-doubts.ts";
import type { RestartPlanContext } from "./step-decisions.ts";
import { raiseDoubt, sharedLabel } from "./step-doubts.ts";
import { callInputIdentity } from "./supplied-payloads.ts";

export type RandomValueChange = {
  /** The number of values that stay. */
  readonly after: number;
  /** The first command that followed a value that changes. Its name can contain that value, so the restart must not copy it. */
  readonly first: Step;
};

const WAITS: ReadonlySet<number> = new Set([
  MessageType.Sleep,
  MessageType.RequestEvent,
  MessageType.GetPromise,
]);

function drawsBefore(step: Step): number {
  return callsBefore(step, "uuid") + callsBefore(step, "random");
}

function isUndoneAndRepeated({ fates }: RestartPlanContext, step: Step): boolean {
  return fates.get(step) === "repeat" && (step.outcome === "undone" || step.isUndoUnknown);
}

/** `before` is the index of the first command that the restart would not copy otherwise. Returns undefined if all values stay. */
export function* planRandomValueChange(
  tables: Tables,
  decisions: RestartPlanContext,
  before: number,
): PausableWork<RandomValueChange | undefined> {
  const { history, cause, fates, deployment } = decisions;
  const { work, row } = history;
  const target = tables.deployments.get(deployment ?? tables.service(row.target.service)?.deployment ?? "");
  if (!tables.hasBehavior("newSeeds") || target?.manifest.takesNewSeeds !== true) return undefined;
  // An interrupted handler may have started a step that is not in its journal. Older SDKs did not count the values.
  if (cause.kind === "stopped" || work[1]?.command.cancelsBefore === undefined) return undefined;
  let [drawn, after, drawnByVoid] = [0, 0, 0];
  for (const step of work) {
    yield 1;
    const { index, role, outcome, command, failure } = step;
    // The commands that the SDK issues itself record no counts.
    drawn = Math.max(drawn, drawsBefore(step));
    const isVoid =
      isUndoneAndRepeated(decisions, step) || (outcome === "no-effect" && fates.get(step) === "repeat");
    const isInternal = role === "clock" || role === "ticket" || failure?.isTicketUsed === true;
    // A copied wait must not start again, and a copied call continues with its old input.
    const isHarmless = index >= before && (WAITS.has(command.type) || isCancelStep(step));
    if (isVoid && !isInternal && (role !== undefined || index >= before)) drawnByVoid = drawn;
    else if (!isInternal && !isHarmless && !isStateRead(step)) after = drawn;
  }
  const first = work.find((step) => drawsBefore(step) > after);
  if (first === undefined || drawnByVoid <= after || (yield* hasUnreachedWork(history))) return undefined;
  return { after, first };
}

/** Returns true if the invocation has inherited work that its journal does not show. That work may have used any value. */
export function* hasUnreachedWork({ row: { inherited }, work }: JournalAnalysis): PausableWork<boolean> {
  if (inherited === undefined) return false;
  const { keys, calls, kept = [], state } = inherited;
  if (calls.length > 0 || keys.bases.some(([, last]) => last === ALL_STEPS_ID)) return true;
  const [steps, commands] = [new Map<string, number>(), new Map<string, number>()];
  for (const step of work) {
    yield 1 + step.body.length / BYTES_PER_WORK_UNIT;
    const { command, occurrence } = step;
    if (command.type === MessageType.Run) steps.set(stepDedupName(command), occurrence + 1);
    for (const each of [commandIdentity(command), commandBodyHash(command), callInputIdentity(step)])
      if (each !== undefined) commands.set(each, (commands.get(each) ?? 0) + 1);
  }
  return (
    keys.steps.some(([name, occurrence]) => occurrence >= (steps.get(name) ?? 0)) ||
    [...kept, ...(state?.writes ?? [])].some(
      ({ identity, occurrence }) => occurrence >= (commands.get(identity) ?? 0),
    )
  );
}

/** Returns the seeds that reproduce the invocation's values in its restart, up to `change`. */
export function inheritNewSeeds(
  { id, inherited }: JournalAnalysis["row"],
  change?: RandomValueChange,
): Pick<RestartInheritance, "newSeeds"> {
  const kept = (inherited?.newSeeds ?? [])
    .filter(({ after }) => after < (change?.after ?? Infinity))
    .map(({ after, seedId = id }) => ({ after, seedId }));
  const newSeeds = change === undefined ? kept : [...kept, { after: change.after }];
  return newSeeds.length === 0 ? {} : { newSeeds };
}

/**
 * Raises a doubt for each undone step that runs again with a value that stays. Only for a restart that inherits the seed. Returns a
 * restart's warning, which covers only UUIDs.
 */
export function doubtRandomValues(
  decisions: RestartPlanContext,
  change: RandomValueChange | undefined,
): string | undefined {
  const { work } = decisions.history;
  const undone = work.filter((step) => isUndoneAndRepeated(decisions, step));
  for (const step of change?.after === 0 ? [] : undone.filter((each) => drawsBefore(each) > 0)) {
    const reason = `${sharedLabel(step)} was undone, and runs again with the same UUIDs or random values. Its undo may have cancelled one of them`;
    raiseDoubt(decisions, step, { kind: "reused-random", reason });
  }
  const hasUuid = (step: Step): boolean => callsBefore(step, "uuid") > 0;
  const step = undone.find((each) => each.outcome === "undone" && hasUuid(each));
  const keepsUuid = work.slice(0, change?.first.index).some(hasUuid);
  if (step === undefined || !keepsUuid || decisions.choices.given.isRepair === true) return undefined;
  return `${stepLabel(step)} was undone, and runs again with the same UUIDs. If its undo has cancelled one of them, restart from the beginning`;
}
