/** The entry point of the load generator, a separate process shared by all contenders. It runs one plan at a time. */
import type { LoadCommand, LoadEvent } from "./plan.ts";
import { runPlan } from "./run-plan.ts";

process.on("message", (command: LoadCommand) => void run(command));
process.on("disconnect", () => process.exit());

async function run({ id, plan }: LoadCommand): Promise<void> {
  try {
    const result = await runPlan(plan, {
      onMeasuring: () => sendEvent({ id, kind: "measuring" }),
      onMeasured: () => sendEvent({ id, kind: "measured" }),
    });
    sendEvent({ id, kind: "done", result });
  } catch (error) {
    sendEvent({ id, kind: "failed", message: error instanceof Error ? error.message : String(error) });
  }
}

function sendEvent(event: LoadEvent): void {
  process.send?.(event);
}
