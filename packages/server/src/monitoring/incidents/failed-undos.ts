/**
 * Finds invocations that completed with a step that could not be undone, such as a refund that the bank rejected. Those undo
 * steps are never retried, so the incident keeps collecting invocations until an operator acknowledges it or
 * restarts have repaired them. Steps with
 * an unknown outcome that were not undone form a separate incident, which can also be resolved (`skipped-undos.ts`).
 *
 * The engine collects these invocations in memory as they complete. After startup, the store is searched once for any that
 * an earlier process did not report. The cursor is stored in the same record as the incident, so no invocation is reported
 * twice.
 */

import { endingOf, newestContinuation, type DocumentChange } from "@holdfast/engine";
import {
  countNoun,
  HoldfastError,
  SKIPPED_UNDO_KEY,
  type IncidentTagValues,
  FAILED_UNDOS_KEY,
} from "@holdfast/protocol";

import { readJournalSteps } from "../../admin/index.ts";
import {
  FAILED_UNDOS_MAX,
  type HandlerFailedUndos,
  shape,
  DocumentCodec,
  type UndoProblem,
} from "../../base/index.ts";
import { readDocument, type Engine } from "../../runtime/index.ts";
import { formatHandler, consoleHref, shortenText, type Finding } from "./finding.ts";
import { affectedTags, type InvocationScan, type IncidentCall } from "./invocation-scan.ts";
import { skippedUndoFindingFields, SkippedUndoReview } from "./skipped-undos.ts";
import { inspectCallLink } from "./suggested-actions.ts";

const CURSOR_KEY = "incident-cursors/failed-undos";
/** The number of invocations at which the incident becomes urgent. */
const MANY = 10;
const TAG_VALUES_MAX = 20;

/**
 * The completion time of the newest reported invocation, and the IDs of all reported invocations that completed at that
 * time.
 */
type Cursor = { readonly at: number; readonly ids: readonly string[] };

const CURSOR_DOCUMENT = new DocumentCodec<Cursor>({
  name: "cursor of failed undo steps",
  shape: shape.object<Cursor>({ at: shape.number, ids: shape.array(shape.string) }),
});

export class FailedUndoWatch {
  /**
   * Holds the read error if the stored cursor is unreadable. The cursor is then left unchanged, so the retained invocations
   * are reported again after every restart.
   */
  readonly unreadable: HoldfastError[] = [];
  readonly #engine: Engine;
  readonly #skipped = new SkippedUndoReview();
  /** The findings of the open incidents, as of the current check. */
  #open: readonly Finding[] = [];
  #cursor: Cursor = { at: 0, ids: [] };
  #hasSearched = false;

  constructor(engine: Engine) {
    this.#engine = engine;
    const text = readDocument(engine.tables, CURSOR_KEY);
    const stored = text === undefined ? this.#cursor : CURSOR_DOCUMENT.tryRead(CURSOR_KEY, text);
    if (stored instanceof HoldfastError) this.unreadable.push(stored);
    else this.#cursor = stored;
  }

  /** Call in every check, before `take`. `open` has the findings of all open incidents. */
  async prepare(scan: InvocationScan, open: readonly Finding[]): Promise<void> {
    await this.#searchStoreOnce(scan);
    const about = (problem: UndoProblem): Finding[] =>
      open.filter(({ identity }) => identity.startsWith(`${problem} `));
    this.#open = [
      ...(await withoutRepaired(scan, about("failed-undo"))),
      ...(await this.#skipped.review(scan, about("skipped-undo"))),
    ];
  }

  async #searchStoreOnce(scan: InvocationScan): Promise<void> {
    if (this.#hasSearched) return;
    for (const [handler] of scan.handlers(({ result }) => result === "failure")) {
      for (const key of [FAILED_UNDOS_KEY, SKIPPED_UNDO_KEY]) {
        const conditions = { ...handler, result: "failure", containing: [key] };
        for await (const row of scan.rows(conditions, FAILED_UNDOS_MAX, "newest"))
          if (this.#isNew(row.id, row.completedAt)) this.#engine.meters.failedUndos.record(row);
      }
    }
    this.#hasSearched = true;
  }

  /**
   * Returns the current findings and the cursor update. The caller must pass the findings to the ledger and store the
   * changes before it awaits anything.
   */
  take(): { readonly findings: Finding[]; readonly changes: DocumentChange[] } {
    const findings = new Map(this.#open.map((finding) => [finding.identity, finding]));
    const added = this.#engine.meters.failedUndos
      .take()
      .filter(({ lastAt }) => lastAt >= this.#cursor.at)
      .map((undos) => ({ ...undos, listed: undos.listed.filter(({ id, at }) => this.#isNew(id, at)) }))
      .filter(({ listed, unlisted }) => listed.length + unlisted > 0);
    for (const undos of added) {
      const identity = `${undos.problem} ${formatHandler(undos)}`;
      findings.set(identity, findingOf(this.#engine, identity, undos, findings.get(identity)));
    }
    return { findings: [...findings.values()], changes: this.#advance(added) };
  }

  #isNew(id: string, at: number): boolean {
    return at > this.#cursor.at || (at === this.#cursor.at && !this.#cursor.ids.includes(id));
  }

  #advance(added: readonly HandlerFailedUndos[]): DocumentChange[] {
    if (added.length === 0) return [];
    const at = Math.max(...added.map(({ lastAt }) => lastAt));
    const ids = added.flatMap(({ listed }) => listed.flatMap((one) => (one.at === at ? [one.id] : [])));
    this.#cursor = { at, ids: at === this.#cursor.at ? [...this.#cursor.ids, ...ids] : ids };
    return this.unreadable.length > 0 ? [] : [{ key: CURSOR_KEY, text: CURSOR_DOCUMENT.write(this.#cursor) }];
  }
}

/** A restart from the failed step relies on the step that was not undone. Once it has succeeded, that step must stay in effect. */
async function withoutRepaired(scan: InvocationScan, findings: readonly Finding[]): Promise<Finding[]> {
  const remaining: Finding[] = [];
  for (const finding of findings) {
    const { page: _page, invocations = [], ...kept } = finding;
    const repaired = new Set<string>();
    for await (const row of scan.rowsOf(invocations))
      if (await isRepaired(scan.engine, row)) repaired.add(row.id);
    const calls = finding.calls - repaired.size;
    if (calls > 0)
      remaining.push({
        ...kept,
        ...invocationFields(
          calls,
          invocations.filter((id) => !repaired.has(id)),
        ),
      });
  }
  return remaining;
}

/** The verdicts on succeeded restarts, so that their journals are not read in every check. */
const verdicts = new WeakMap<IncidentCall, boolean>();

/** A step that the restart ran with a new key has taken effect twice, so its first effect must still be reversed. */
async function isRepaired(engine: Engine, row: IncidentCall): Promise<boolean> {
  const newest = newestContinuation(engine.tables, row);
  if (newest.id === row.id || endingOf(newest) !== "succeeded") return false;
  if (!verdicts.has(row)) {
    const remaining = (await readJournalSteps(engine, row.id)).filter(({ undoFailed }) => undoFailed);
    const kept = new Set((await readJournalSteps(engine, newest.id)).map(({ key, callee }) => callee ?? key));
    verdicts.set(row, remaining.length > 0 && remaining.every(({ key, callee }) => kept.has(callee ?? key)));
  }
  return verdicts.get(row) === true;
}

function invocationFields(
  calls: number,
  invocations: readonly string[],
): Pick<Finding, "impact" | "calls" | "invocations" | "page" | "actions"> {
  const [first] = invocations;
  return {
    impact: `${countNoun(calls, "call")} ended with a step that was not undone`,
    calls,
    invocations,
    ...(calls === 1 && first !== undefined ? { page: consoleHref(["invocations", first]) } : {}),
    actions:
      first === undefined
        ? []
        : [inspectCallLink(calls === 1 ? "Inspect the call" : "Inspect the first call", first)],
  };
}

function findingOf(
  engine: Engine,
  identity: string,
  undos: HandlerFailedUndos,
  before: Finding | undefined,
): Finding {
  const { service, handler, unlisted, lastAt } = undos;
  const listed = undos.listed.toSorted((a, b) => a.at - b.at);
  const calls = (before?.calls ?? 0) + listed.length + unlisted;
  const invocations = [...(before?.invocations ?? []), ...listed.map(({ id }) => id)].slice(
    0,
    FAILED_UNDOS_MAX,
  );
  const failures = { service, handler, result: "failure" };
  return {
    identity,
    kind: "undo",
    severity: calls >= MANY ? "page" : "ticket",
    requiresAcknowledgement: true,
    service,
    handler,
    since: before?.since ?? listed[0]?.at ?? lastAt,
    title: `An undo step or cleanup of ${formatHandler(undos)} failed permanently`,
    cause: shortenText(listed.at(-1)?.cause ?? before?.cause ?? ""),
    outlook:
      "The undo step or cleanup is not retried. For each call, check whether the step is still in effect. If it is, and no restart has kept it, reverse it manually and record it as undone. Then acknowledge this incident",
    tags: mergeTopTagValues(before?.tags ?? [], affectedTags(listed, failures)),
    ...invocationFields(calls, invocations),
    ...(undos.problem === "skipped-undo" && skippedUndoFindingFields(engine, undos, calls, invocations)),
  };
}

/**
 * Merges tag counts. Only the `TAG_VALUES_MAX` most frequent values are kept, so `distinct` is a lower bound for a tag with
 * more values.
 */
export function mergeTopTagValues(
  before: readonly IncidentTagValues[],
  added: readonly IncidentTagValues[],
): IncidentTagValues[] {
  return Array.from(
    Map.groupBy([...before, ...added], ({ name }) => name),
    ([name, tags]) => {
      const byValue = Map.groupBy(
        tags.flatMap(({ values }) => values),
        ({ value }) => value,
      );
      const values = Array.from(byValue.values(), (same) =>
        same.reduce((sum, one) => ({ ...sum, count: sum.count + one.count })),
      );
      return {
        name,
        distinct: Math.max(values.length, ...tags.map(({ distinct }) => distinct)),
        values: values.toSorted((a, b) => b.count - a.count).slice(0, TAG_VALUES_MAX),
      };
    },
  );
}
