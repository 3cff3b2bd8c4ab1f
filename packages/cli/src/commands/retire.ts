/** The commands that retire and reinstate a service. */

import { escapeLine, type RetirementChange, shellQuote } from "@holdfast/protocol";

import { type CliCommand, defineCommand, mutationFlags, yesFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import { showTriggerChanges } from "../shared/trigger-changes-view.ts";

const WORDS = {
  retire: { verb: "Retire", done: "retired", unchanged: "is already retired", opposite: "reinstate" },
  reinstate: { verb: "Reinstate", done: "reinstated", unchanged: "is not retired", opposite: "retire" },
} as const;

export const retire: CliCommand = retirementCommand(
  "retire",
  "Stops the triggers of the service and rejects its new calls. Accepted work still runs, and stored state is kept. " +
    "No registration or rollback revives the service, only services reinstate.",
);

export const reinstate: CliCommand = retirementCommand(
  "reinstate",
  "Routes new calls to the newest deployment that serves the service, and starts its triggers. " +
    "Events and occurrences from the time of the retirement are not delivered.",
);

function retirementCommand(action: keyof typeof WORDS, description: string): CliCommand {
  const { verb, done, unchanged, opposite } = WORDS[action];
  return defineCommand({
    description,
    args: [{ name: "service", help: "name of the service" }],
    options: {
      "dry-run": { type: "boolean", help: "show the consequences without changing anything" },
      ...yesFlag,
      ...mutationFlags,
    },
    examples: [
      { line: `holdfast services ${action} coupons`, help: `review the plan, and ${action} coupons` },
    ],
    async run({ args: [service = ""], options, out, admin }) {
      const dryRun = options["dry-run"];
      const plan =
        dryRun || options.yes ? undefined : await admin.services[action](service, { dryRun: true });
      if (plan?.changed === true) {
        if (!out.isJson) showConsequences(plan, out);
        if (!(await out.confirm(`${verb} ${service}?`))) return ExitCode.failed;
      }
      const result =
        plan?.changed === false ? { ...plan, dryRun } : await admin.services[action](service, { dryRun });
      out.result(result, () => {
        out.print(`${service} ${result.changed ? `${dryRun ? "would be" : "is now"} ${done}` : unchanged}`);
        if (plan?.changed !== true) showConsequences(result, out);
        if (result.changed && !dryRun)
          out.note(`To undo this: holdfast services ${opposite} ${shellQuote(service)}`);
      });
      return ExitCode.ok;
    },
  });
}

function showConsequences({ notes, triggers }: RetirementChange, out: CliOutput): void {
  for (const note of notes) out.print(escapeLine(note));
  showTriggerChanges(triggers, out);
}
