import { existsSync } from "node:fs";
import { resolve } from "node:path";

import type { CheckReport } from "@holdfast/protocol";

import { FileCheck } from "../check/check-file.ts";
import { baselinesAt, journalsAt, journalsIn, type JournalSource } from "../check/journals.ts";
import { CliError, usageError } from "../cli-error.ts";
import { defineCommand, type Command } from "../command.ts";
import type { Environment } from "../environment.ts";
import { ExitCode } from "../exit-code.ts";
import { filterOf, filterOptions, type FilterValues } from "../invocations/filter-options.ts";
import { printCheck } from "../shared/check-view.ts";
import { connectTo } from "../shared/connect-to.ts";

const PROGRESS_EVERY = 500;

export const check: Command = defineCommand({
  description:
    "Replays the journal of every in-flight invocation against the file, then simulates the handler up to its next step. " +
    "Schedules are also checked. No step, call or send is executed, but code outside steps does run. " +
    "The exit code is 1 if anything is incompatible, or if every verdict is unknown. If values are encrypted, export the codec from the file as `codec`.",
  args: [{ name: "file", help: "the services file with the new code" }],
  options: {
    against: {
      type: "string",
      value: "URL|FILE",
      help: "an admin API URL, or a file written by holdfast journals export; default HOLDFAST_ADMIN_URL or http://localhost:9070",
    },
    "admin-url": { type: "string", value: "URL", help: "same as --against URL" },
    strict: {
      type: "boolean",
      help: "also exit with 1 if a verdict is unknown, or if the file lacks the service of an invocation or schedule",
    },
    ...filterOptions,
  },
  examples: [
    {
      line: "holdfast check src/services.ts --against https://holdfast.internal:9070",
      help: "check before a deploy",
    },
    {
      line: "holdfast check src/services.ts --against journals.jsonl --json",
      help: "check in CI, without access to the server",
    },
  ],
  async run({ args, options, out, environment }) {
    const file = resolve(environment.directory, args[0] ?? "");
    if (!existsSync(file)) {
      const hint = "Specify the file that exports your services.";
      throw new CliError("file-not-found", `File not found: ${file}`, { exitCode: ExitCode.notFound, hint });
    }
    if (options.against !== undefined && options["admin-url"] !== undefined)
      throw usageError("--against and --admin-url cannot be used together", {
        hint: "Specify only one of them.",
      });
    const journals = journalsOf(options.against ?? options["admin-url"], options, environment);
    const fileCheck = new FileCheck(file, environment);
    const report = await fileCheck.run(journals, (count) => {
      if (count % PROGRESS_EVERY === 0) out.progress(`${count} journals`);
    });
    out.endProgress();
    out.result(report, () => printCheck(out, report));
    // Do not fail if the currently deployed code was unavailable for comparison. Otherwise, an outage would block the
    // deployment that fixes it.
    const isVoid = hasJudgedNothing(report) && !fileCheck.hasUncomparedValues;
    if (isVoid) out.note("The check failed because no invocation or schedule could be verified.");
    return !isVoid && passes(report, options.strict) ? ExitCode.ok : ExitCode.failed;
  },
});

function passes(report: CheckReport, isStrict: boolean): boolean {
  const parts = [report, report.schedules];
  if (parts.some(({ incompatible }) => incompatible > 0)) return false;
  return !isStrict || !parts.some(hasUnjudged);
}

function hasUnjudged({ unknown, otherServices }: Pick<CheckReport, "unknown" | "otherServices">): boolean {
  return unknown > 0 || Object.keys(otherServices).length > 0;
}

/**
 * Returns true if there was something to check but nothing got a definite verdict. Schedules count only if no invocation is
 * in flight.
 */
function hasJudgedNothing(report: CheckReport): boolean {
  const part = report.total > 0 || hasUnjudged(report) ? report : report.schedules;
  return part.compatible + part.incompatible === 0 && hasUnjudged(part);
}

function journalsOf(
  against: string | undefined,
  options: FilterValues,
  environment: Environment,
): JournalSource {
  const filter = filterOf(options, environment.now());
  if (against === undefined || /^https?:\/\//i.test(against)) {
    const client = connectTo({ "admin-url": against, "ingress-url": undefined }, environment);
    return { lines: journalsAt(client, filter), withBaselines: (wanted) => baselinesAt(client, wanted) };
  }
  if (Object.keys(filter).length === 0) return { lines: journalsIn(resolve(environment.directory, against)) };
  throw usageError("Filters cannot be used when --against is a file", {
    hint: "Pass the filters to holdfast journals export instead.",
  });
}
