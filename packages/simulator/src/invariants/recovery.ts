/**
 * Checks recovery from the start of the log (LOG-5) and from a checkpoint (LOG-6), and the consistency of the tables
 * (INV-9).
 */

import { verifyTables, type Tables } from "@holdfast/engine";

import {
  differences,
  documentRows,
  dumpTables,
  bucketRows,
  releaseRows,
  taskRows,
} from "../../../engine/src/testing/dump-tables.ts";
import type { DurableState } from "./durable-state.ts";
import type { Checker, Monitor, FinalState } from "./monitor.ts";
import { isSameValue } from "./same-value.ts";
import type { WorldEvent } from "./world-event.ts";

/** The recovered tables get a row-by-row consistency check on one in this many recoveries. */
const CHECK_EVERY = 4;
/** The maximum number of differences that an error message lists. */
const SHOWN_MAX = 5;

export class RecoveryMonitor implements Monitor {
  readonly ids = ["LOG-5", "LOG-6", "INV-9"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  #recoveries = 0;

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  observe(event: WorldEvent): void {
    if (event.kind !== "recovered") return;
    const { checkpointPosition, tables, life } = event;
    const id = checkpointPosition === 0 ? "LOG-5" : "LOG-6";
    this.#checkSame(id, tables, `incarnation ${life}, recovered from checkpoint ${checkpointPosition},`);
    if (this.#recoveries % CHECK_EVERY === 0) this.#checkConsistent(tables);
    this.#recoveries += 1;
  }

  atRest({ tables }: FinalState): void {
    this.#checkSame("LOG-5", tables, "the engine at the end of the run");
    this.#checkConsistent(tables);
  }

  #checkSame(id: string, tables: Tables, who: string): void {
    const found = isSame(this.#durable.tables, tables)
      ? []
      : differences(dumpTables(this.#durable.tables), dumpTables(tables));
    this.#checker.holds(id, found.length === 0, () => {
      const formatted = found
        .slice(0, SHOWN_MAX)
        .map(({ row, field, before, after }) => `${row} ${field}: ${before} became ${after}`);
      return `${who} differs from a replay of the whole log in ${found.length} fields: ${formatted.join("; ")}`;
    });
  }

  #checkConsistent(tables: Tables): void {
    const { problems } = verifyTables(tables);
    this.#checker.holds("INV-9", problems.length === 0, () =>
      problems
        .slice(0, SHOWN_MAX)
        .map(({ subject, problem }) => `${subject} ${problem}`)
        .join("; "),
    );
  }
}

/**
 * Returns true if two sets of tables hold the same data. This is several times faster than comparing dumps, but does not
 * identify the differences.
 */
function isSame(a: Tables, b: Tables): boolean {
  if (!isSameValue(a.meta, b.meta) || !isSameRows(a.deployments, b.deployments)) return false;
  if (!isSameValue(a.limitRules, b.limitRules) || !isSameRows(bucketsOf(a), bucketsOf(b))) return false;
  if (!isSameValue(a.backlog, b.backlog)) return false;
  if (!isSameValue(documentRows(a), documentRows(b))) return false;
  if (!isSameValue(taskRows(a), taskRows(b))) return false;
  if (!isSameValue(releaseRows(a), releaseRows(b))) return false;
  if (!isSameRows(a.objects, b.objects) || !isSameRows(a.inbox, b.inbox)) return false;
  return isSameRows(a.timers, b.timers) && isSameRows(invocationsOf(a), invocationsOf(b));
}

type Rows = { all(): Iterable<readonly [string, unknown]> };

function isSameRows(a: Rows, b: Rows): boolean {
  const others = new Map(b.all());
  let rows = 0;
  for (const [key, row] of a.all()) {
    rows += 1;
    if (!isSameValue(row, others.get(key))) return false;
  }
  return rows === others.size;
}

function bucketsOf(tables: Tables): Rows {
  return { all: () => bucketRows(tables) };
}

/** Returns the invocations with their journals, regardless of where the entries are stored. */
function invocationsOf(tables: Tables): Rows {
  return {
    *all() {
      for (const [id, row] of tables.invocations.all()) {
        yield [id, [{ ...row, tail: [], storing: 0, chunks: [] }, tables.journal(row)]] as const;
      }
    },
  };
}
