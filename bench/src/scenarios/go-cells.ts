/** Repeats two load scenarios with handlers in Go. */
import { peakResidentBytes } from "../machine/usage.ts";
import type { Cell } from "./cell.ts";
import { loadCells } from "./load-cells.ts";

const SCENARIOS: readonly string[] = ["empty", "steps-10"];
const CONNECTIONS = 50;

export const goCells: readonly Cell[] = loadCells
  .filter(({ scenario, connections }) => SCENARIOS.includes(scenario) && connections === CONNECTIONS)
  .map((cell) => ({
    ...cell,
    scenario: `go-${cell.scenario}`,
    title: `${cell.title}, in Go`,
    group: "go",
    isOptIn: true,
    contenders: ["holdfast-go", "restate-tuned-go"],
    reference: "holdfast-go",
    measure: async (stage) => {
      const measurement = await cell.measure(stage);
      const handlersPeakBytes = peakResidentBytes((await stage.running()).pids("handlers"));
      return handlersPeakBytes === 0 ? measurement : { ...measurement, handlersPeakBytes };
    },
  }));
