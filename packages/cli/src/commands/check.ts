import { existsSync } from "node:fs";
import { resolve } from "node:path";

import type { JournalLine } from "@holdfast/protocol";

import { FileCheck } from "../check/check-file.ts";
import { journalsAt, journalsIn } from "../check/journals.ts";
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
    "Replays the journals of all open invocations against the file, and executes no step, call or send. Code outside of steps does run. " +
    "It ends with 1 if an invocation would stop. For encrypted values, the file exports its codec as `codec`.",
  args: [{ name: "file", help: "the services file with the new code" }],
  options: {
    against: {
      type: "string",
      value: "URL|FILE",
      help: "an admin API, or a file of holdfast journals export; default HOLDFAST_ADMIN_URL or http://localhost:9070",
    },
    "admin-url": { type: "string", value: "URL", help: "the same as --against URL" },
    strict: {
      type: "boolean",
      help: "end with 1 also if it cannot tell for an invocation, or the file lacks its service",
    },
    ...filterOptions,
  },
  examples: [
    {
      line: "holdfast check src/services.ts --against https://holdfast.internal:9070",
      help: "before a deploy",
    },
    {
      line: "holdfast check src/services.ts --against journals.jsonl --json",
      help: "in CI, without access to the server",
    },
  ],
  async run({ args, options, out, environment }) {
    const file = resolve(environment.directory, args[0] ?? "");
    if (!existsSync(file)) {
      const hint = "Name the file that exports your services.";
      throw new CliError("file-not-found", `There is no file ${file}`, { exitCode: ExitCode.notFound, hint });
    }
    if (options.against !== undefined && options["admin-url"] !== undefined)
      throw usageError("--against and --admin-url both name the journals", { hint: "Give one of them." });
    const journals = journalsOf(options.against ?? options["admin-url"], options, environment);
    const report = await new FileCheck(file, environment).run(journals, (count) => {
      if (count % PROGRESS_EVERY === 0) out.progress(`${count} journals`);
    });
    out.endProgress();
    out.result(report, () => printCheck(out, report));
    const isUnsure = report.cannotTell > 0 || Object.keys(report.otherServices).length > 0;
    return report.stop > 0 || (options.strict && isUnsure) ? ExitCode.failed : ExitCode.ok;
  },
});

function journalsOf(
  against: string | undefined,
  options: FilterValues,
  environment: Environment,
): AsyncIterable<JournalLine> {
  const filter = filterOf(options, environment.now());
  if (against === undefined || /^https?:\/\//i.test(against))
    return journalsAt(connectTo({ "admin-url": against, "ingress-url": undefined }, environment), filter);
  if (Object.keys(filter).length === 0) return journalsIn(resolve(environment.directory, against));
  throw usageError("Filters select invocations of a server, and --against names a file", {
    hint: "Give the filters to holdfast journals export.",
  });
}
