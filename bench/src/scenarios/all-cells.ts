/** Lists every row of the results table, in measurement order. */
import type { Contender } from "../contenders/contender.ts";
import type { Cell } from "./cell.ts";
import { clusterCells } from "./cluster.ts";
import { embeddedCells } from "./embedded.ts";
import { goCells } from "./go-cells.ts";
import { growthCells } from "./growth/growth-cells.ts";
import { idleCells, memoryAfterCells } from "./idle.ts";
import { loadCells } from "./load-cells.ts";
import { longJournalCells } from "./long-journal.ts";
import { openLoopCells } from "./open-loop-cells.ts";
import { overloadCells } from "./overload.ts";
import { pageCells } from "./pages.ts";
import { sendCells } from "./sends.ts";
import { sleeperCells } from "./sleepers.ts";
import { stallCells } from "./stalls/stall-cells.ts";
import { storedCells } from "./stored.ts";
import { chatCell } from "./streams/chat.ts";
import { streamsCells } from "./streams/streams.ts";

/** Returns true if a contender appears in a cell, either with a measurement or with a reason why it cannot be measured. */
export function isParticipant({ name, scenarios }: Contender, cell: Cell): boolean {
  return cell.contenders?.includes(name) ?? scenarios?.includes(cell.scenario) ?? true;
}

export const allCells: readonly Cell[] = [
  ...loadCells,
  ...sendCells,
  ...openLoopCells,
  ...longJournalCells,
  ...sleeperCells,
  ...idleCells,
  ...embeddedCells,
  ...storedCells,
  ...pageCells,
  ...stallCells,
  ...streamsCells,
  chatCell,
  ...overloadCells,
  ...clusterCells,
  ...goCells,
  ...memoryAfterCells,
  // These use the long-lived servers, and must not change the memory that the previous scenario measures.
  ...growthCells,
];
