/** Compares the journals of two runs, step by step. The CLI and the console show the result. */
import type { FailureInfo, InvocationDetail, JournalEntryInfo, ValuePreview } from "./admin/invocations.ts";

/** How a step differs: it is missing from one run, or its input, failure, result or duration is different. */
export type StepDifferenceKind = "missing" | "input" | "failure" | "result" | "duration";

export type ComparedStepOutcome = {
  readonly entry: JournalEntryInfo;
  /** Absent if the step has no result yet, and for commands that never have one. */
  readonly tookMs?: number;
  readonly isOpen: boolean;
  readonly value?: ValuePreview;
  readonly failure?: FailureInfo;
};

export type ComparedStep = {
  readonly type: string;
  readonly name: string;
  /** The step in each run, or undefined for a run that does not have it. */
  readonly sides: readonly [ComparedStepOutcome | undefined, ComparedStepOutcome | undefined];
  readonly differences: readonly StepDifferenceKind[];
};

type Run = Pick<InvocationDetail, "journal"> & { readonly createdAt?: string };

/**
 * The thresholds for reporting a difference in duration. Smaller differences are ignored, because the machine may just have
 * been busy.
 */
const DURATION_MS_MIN = 100;
const DURATION_FACTOR = 2;
/** The maximum number of step pairs considered for an optimal alignment. Beyond that, steps are matched greedily. */
const PAIRS_MAX = 4_000_000;

export function compareInvocationSteps(one: Run, other: Run): readonly ComparedStep[] {
  const [left, right] = [comparedSides(one), comparedSides(other)];
  return alignLists(left.map(alignmentKey), right.map(alignmentKey)).map(([a, b]) =>
    compareStep(left[a ?? -1], right[b ?? -1]),
  );
}

/** Describes a step's differences, such as "different result". */
export function comparedStepDiffText({ sides: [one, other], differences }: ComparedStep): string {
  const labels = differences.map((difference) => {
    switch (difference) {
      case "missing":
        return one === undefined ? "only in the second run" : "only in the first run";
      case "failure":
        if (one?.failure === undefined) return "failed in the second run";
        return other?.failure === undefined ? "failed in the first run" : "different failure";
      case "input":
      case "result":
        return `different ${difference}`;
      case "duration":
        return (one?.tookMs ?? 0) > (other?.tookMs ?? 0)
          ? "faster in the second run"
          : "slower in the second run";
    }
  });
  return labels.join(", ");
}

function comparedSides({ journal, createdAt = "" }: Run): readonly ComparedStepOutcome[] {
  const byIndex = new Map(journal.map((entry) => [entry.index, entry]));
  return journal
    .filter(({ kind }) => kind === "command")
    .map((entry) => {
      const outcome = entry.completedBy === undefined ? undefined : byIndex.get(entry.completedBy);
      const { value = isOutput(entry) ? entry.value : undefined, failure = entry.failure } = outcome ?? {};
      const { completedAt } = entry;
      // A restart keeps entries with their original timestamps. A result that was kept from the earlier run took no time in
      // this run.
      const at = entry.at < createdAt ? createdAt : entry.at;
      const hasTaken = completedAt !== undefined && completedAt >= createdAt;
      return {
        entry,
        isOpen: entry.completed === false,
        ...(hasTaken ? { tookMs: Date.parse(completedAt) - Date.parse(at) } : {}),
        ...(value === undefined ? {} : { value }),
        ...(failure === undefined ? {} : { failure }),
      };
    });
}

function isOutput({ type }: JournalEntryInfo): boolean {
  return type === "Output";
}

function alignmentKey({ entry: { type, name = "" } }: ComparedStepOutcome): string {
  return `${type} ${name}`;
}

function compareStep(
  one: ComparedStepOutcome | undefined,
  other: ComparedStepOutcome | undefined,
): ComparedStep {
  const { type = "", name = "" } = (one ?? other)?.entry ?? {};
  const differences: StepDifferenceKind[] = [];
  if (one === undefined || other === undefined) differences.push("missing");
  else {
    if (!isOutput(one.entry) && !isSame(one.entry.value, other.entry.value)) differences.push("input");
    if (one.failure?.message !== other.failure?.message) differences.push("failure");
    else if (one.isOpen !== other.isOpen || !isSame(one.value, other.value)) differences.push("result");
    if (isOtherDuration(one.tookMs, other.tookMs)) differences.push("duration");
  }
  return { type, name, sides: [one, other], differences };
}

function isSame(one: ValuePreview | undefined, other: ValuePreview | undefined): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function isOtherDuration(one: number | undefined, other: number | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  const [short, long] = [Math.min(one, other), Math.max(one, other)];
  return long - short >= DURATION_MS_MIN && long >= short * DURATION_FACTOR;
}

type Pair = readonly [one: number | undefined, other: number | undefined];

/** Aligns two lists by their longest common subsequence. Returns index pairs in order, with undefined for an unmatched side. */
function alignLists(one: readonly string[], other: readonly string[]): readonly Pair[] {
  let same = 0;
  while (same < one.length && same < other.length && one[same] === other[same]) same += 1;
  const pairs: Pair[] = Array.from({ length: same }, (_, place) => [place, place]);
  const [rows, columns] = [one.length - same, other.length - same];
  const isLong = rows * columns > PAIRS_MAX;
  // For each pair of positions, the number of steps that can be aligned from there to the end.
  const width = columns + 1;
  const counts = new Uint32Array(isLong ? 0 : (rows + 1) * width);
  const countAt = (row: number, column: number): number => counts[row * width + column] ?? 0;
  for (let row = rows - 1; row >= 0 && !isLong; row--)
    for (let column = columns - 1; column >= 0; column--)
      counts[row * width + column] =
        one[same + row] === other[same + column]
          ? countAt(row + 1, column + 1) + 1
          : Math.max(countAt(row + 1, column), countAt(row, column + 1));
  let [row, column] = [0, 0];
  while (row < rows || column < columns) {
    const isPair = row < rows && column < columns && one[same + row] === other[same + column];
    if (isPair) pairs.push([same + row++, same + column++]);
    else if (row < rows && (column >= columns || countAt(row + 1, column) >= countAt(row, column + 1)))
      pairs.push([same + row++, undefined]);
    else pairs.push([undefined, same + column++]);
  }
  return pairs;
}
