import { existsSync } from "node:fs";
import { resolve } from "node:path";

import { HoldfastClientError } from "@holdfast/client";
import {
  escapeLine,
  triggerWarnings,
  type CompatibilityReport,
  type CheckTriggersResponse,
  type EndpointManifest,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import { type CliCommand, defineCommand, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { parseFilterFlags, callFilterFlags, type CliFilterValues } from "../invocations/filter-options.ts";
import type { CliOutput } from "../output/output.ts";
import type { CliEnv } from "../process-environment.ts";
import { FileReplayCheck } from "../replay-check/check-services-file.ts";
import {
  fetchReplayBaselines,
  fetchJournals,
  readJournalFile,
  type ReplayCheckJournalSource,
} from "../replay-check/journal-source.ts";
import { connectClient } from "../shared/connect-client.ts";
import { printCompatibilityReport } from "../shared/replay-check-view.ts";
import { showTriggerChanges } from "../shared/trigger-changes-view.ts";

const PROGRESS_EVERY = 500;

export const check: CliCommand = defineCommand({
  description:
    "Replays the journal of every in-flight invocation against the file, then simulates the handler up to its next step. " +
    "Schedules and open batches are also checked, and the triggers that the file changes are listed. No step, call or send is executed, but code outside steps does run. " +
    "The exit code is 1 if anything is incompatible, or if every verdict is unknown. If values are encrypted, export the codec from the file as `codec`.",
  args: [{ name: "file", help: "the services file with the new code" }],
  options: {
    against: stringFlag(
      "URL|FILE",
      "an admin API URL, or a file written by holdfast journals export; default HOLDFAST_ADMIN_URL or http://localhost:9070",
    ),
    "admin-url": stringFlag("URL", "same as --against URL"),
    strict: {
      type: "boolean",
      help: "also exit with 1 if a verdict is unknown, if a trigger is doubled, or if the file lacks the service of an invocation or schedule",
    },
    ...callFilterFlags,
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
    const journals = journalSource(options.against ?? options["admin-url"], options, environment);
    const fileCheck = new FileReplayCheck(file, environment);
    const report = await fileCheck.run(journals, (count) => {
      if (count % PROGRESS_EVERY === 0) out.progress(`${count} journals`);
    });
    out.endProgress();
    const { triggers, warnings } = await changedTriggers(journals, await fileCheck.manifest, out);
    out.result({ ...report, ...(triggers.length > 0 && { triggers }), ...(warnings && { warnings }) }, () => {
      printCompatibilityReport(out, report);
      showTriggerChanges(triggers, out);
      for (const warning of [...triggerWarnings(triggers), ...(warnings ?? [])])
        out.print(out.paint("yellow", escapeLine(warning)));
    });
    const isDoubled = options.strict && triggers.some(({ change }) => change === "doubled");
    const isVoid = hasCheckedNothing(report);
    if (isVoid) out.note("The check failed because no invocation or schedule could be verified.");
    else if (fileCheck.hasLostProcess)
      out.note("The check failed because the new code crashed or blocked its process.");
    return !isVoid && !isDoubled && !fileCheck.hasLostProcess && passes(report, options.strict)
      ? ExitCode.ok
      : ExitCode.failed;
  },
});

async function changedTriggers(
  { client }: ReplayCheckJournalSource,
  full: EndpointManifest,
  out: CliOutput,
): Promise<CheckTriggersResponse> {
  if (client === undefined) return { triggers: [] };
  // Schemas can exceed the server's limit for a request body, and the comparison does not read them.
  const services = full.services.map((service) => ({
    ...service,
    handlers: service.handlers.map(
      ({ inputSchema: _input, outputSchema: _output, certain: _certain, promises: _promises, ...handler }) =>
        handler,
    ),
  }));
  try {
    return await client.admin.deployments.checkTriggers({ manifest: { ...full, services } });
  } catch (error) {
    // An older server does not have the route.
    if (!(error instanceof HoldfastClientError) || error.status !== 404) throw error;
    out.note("Triggers were not compared, because the server is too old.");
    return { triggers: [] };
  }
}

function passes(report: CompatibilityReport, isStrict: boolean): boolean {
  const parts = [report, report.schedules];
  if (parts.some(({ incompatible }) => incompatible > 0)) return false;
  return !isStrict || !parts.some(hasUnchecked);
}

function hasUnchecked({
  unknown,
  otherServices,
}: Pick<CompatibilityReport, "unknown" | "otherServices">): boolean {
  return unknown > 0 || Object.keys(otherServices).length > 0;
}

/**
 * Returns true if there was something to check but nothing got a definite verdict. Schedules count only if no invocation is
 * in flight.
 */
function hasCheckedNothing(report: CompatibilityReport): boolean {
  const part = report.total > 0 || hasUnchecked(report) ? report : report.schedules;
  return part.compatible + part.incompatible === 0 && hasUnchecked(part);
}

function journalSource(
  against: string | undefined,
  options: CliFilterValues,
  environment: CliEnv,
): ReplayCheckJournalSource {
  const filter = parseFilterFlags(options, environment.now());
  if (against === undefined || /^https?:\/\//i.test(against)) {
    const client = connectClient({ "admin-url": against, "ingress-url": undefined }, environment);
    return {
      client,
      lines: fetchJournals(client, filter),
      withBaselines: (requested) => fetchReplayBaselines(client, requested),
    };
  }
  if (Object.keys(filter).length === 0)
    return { lines: readJournalFile(resolve(environment.directory, against)) };
  throw usageError("Filters cannot be used when --against is a file", {
    hint: "Pass the filters to holdfast journals export instead.",
  });
}
