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
import { type CliCommand, defineCommand, listOption, stringFlag } from "../command.ts";
import { envFileOption, withEnvFiles } from "../dev/env-files.ts";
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
import { countKept, keepInFlightUnsupported } from "../replay-check/keep-in-flight.ts";
import { connectClient } from "../shared/connect-client.ts";
import { parseHeaderFlags } from "../shared/option-parsers.ts";
import { printCompatibilityReport } from "../shared/replay-check-view.ts";
import { showTriggerChanges } from "../shared/trigger-changes-view.ts";
import { analyzeSources } from "../source-analysis/analysis-process.ts";

const PROGRESS_EVERY = 500;
/** Half of the default of `admin.bodyBytesMax`. */
const INPUT_SCHEMAS_LENGTH_MAX: number = 5 * 1024 * 1024;
/** These trigger changes are not known to end or repeat existing work, so their warnings do not fail a strict check. */
const ADVISORY_CHANGES: ReadonlySet<string> = new Set(["added", "left-behind", "stopped"]);

export const check: CliCommand = defineCommand({
  description:
    "Replays the journal of every in-flight invocation against the new code, then simulates the handler up to its next step. " +
    "Schedules and open batches are also checked, and changes of triggers, cancelOn events and declared state are listed. No step, call or send is executed, but code outside steps does run. " +
    "The exit code is 1 if anything is incompatible, or if every verdict is unknown. If values are encrypted, export the codec from the file as `codec`. " +
    "To check handlers in any language, run them and specify their URL. The server connects to that URL, and does not register it.",
  args: [{ name: "file|url", help: "the services file with the new code, or the URL that serves it" }],
  options: {
    against: stringFlag(
      "URL|FILE",
      "an admin API URL, or a file written by holdfast journals export; default HOLDFAST_ADMIN_URL or http://localhost:9070",
    ),
    "admin-url": stringFlag("URL", "same as --against URL"),
    strict: {
      type: "boolean",
      help: "also exit with 1 if a verdict is unknown, if a change of a trigger, a cancelOn event, an input field or declared state can lose or repeat work, or if the new code lacks the service of an invocation or schedule",
    },
    "keep-in-flight": {
      type: "boolean",
      help: "the new code gets its own address, so do not fail for an invocation that it cannot replay and that finishes on an earlier deployment",
    },
    accept: listOption(
      "NAME",
      "with --strict, accept the warnings about this trigger, event, field or state",
    ),
    header: listOption("NAME:VALUE", "send this header with every request to the URL"),
    "env-file": envFileOption,
    ...callFilterFlags,
  },
  examples: [
    {
      line: "holdfast check src/services.ts --against https://holdfast.internal:9070",
      help: "check before a deploy",
    },
    {
      line: "holdfast check http://shop-v43:9080 --keep-in-flight",
      help: "check a running deployment before you register it",
    },
    {
      line: "holdfast check src/services.ts --against journals.jsonl --json",
      help: "check in CI, without access to the server",
    },
  ],
  async run({ args: [code = ""], options, out, environment }) {
    if (options.against !== undefined && options["admin-url"] !== undefined)
      throw usageError("--against and --admin-url cannot be used together", {
        hint: "Specify only one of them.",
      });
    const input = { against: options.against ?? options["admin-url"], options, out, environment };
    const outcome = await (isUrl(code) ? checkUrl : checkFile)(code, input);
    const { report, triggers, declarations, warnings, failure } = outcome;
    const changes = { ...(triggers.length > 0 && { triggers }), ...(declarations && { declarations }) };
    out.result({ ...report, ...changes, ...(warnings && { warnings }) }, () => {
      printCompatibilityReport(out, report);
      showTriggerChanges(triggers, out);
      for (const warning of [...changeWarnings(outcome), ...(warnings ?? [])])
        out.print(out.paint("yellow", escapeLine(warning)));
    });
    const reason = hasCheckedNothing(outcome) ? "no invocation or schedule could be verified" : failure;
    if (reason !== undefined) out.note(`The check failed because ${reason}.`);
    const unaccepted = options.strict ? unacceptedChanges(outcome, options.accept) : [];
    if (unaccepted.length > 0)
      out.note(
        escapeLine(
          `The check failed because of the warnings about ${unaccepted.join(", ")}. If a change is intended, add --accept NAME.`,
        ),
      );
    return reason === undefined && unaccepted.length === 0 && passes(report, options.strict)
      ? ExitCode.ok
      : ExitCode.failed;
  },
});

type CheckInput = {
  readonly against: string | undefined;
  readonly options: CliFilterValues & {
    readonly header: readonly string[];
    readonly "keep-in-flight": boolean;
    readonly "env-file": readonly string[];
  };
  readonly out: CliOutput;
  readonly environment: CliEnv;
};

type CheckOutcome = CheckTriggersResponse & {
  readonly report: CompatibilityReport;
  /** Why the check fails regardless of its verdicts. */
  readonly failure: string | undefined;
  /** The URL serves a registered service, so the work of other services does not suggest a wrong URL. */
  readonly hasRegisteredService?: boolean;
};

function changeWarnings({ triggers, declarations = [] }: CheckTriggersResponse): string[] {
  return [...triggerWarnings(triggers), ...declarations.map(({ warning }) => warning)];
}

/** Returns the quoted names of the triggers, events, fields and state whose changes fail a strict check. */
function unacceptedChanges(
  { triggers, declarations = [] }: CheckTriggersResponse,
  accepted: readonly string[],
): string[] {
  const risky = [
    ...triggers.filter(({ change, warning }) => warning !== undefined && !ADVISORY_CHANGES.has(change)),
    // With an added cancelOn event, earlier invocations behave as they did before the release.
    ...declarations.filter(({ kind, change }) => kind !== "cancelOn" || change !== "added"),
  ];
  const names = new Set(risky.map(({ name }) => name));
  return [...names].filter((name) => !accepted.includes(name)).map((name) => `"${name}"`);
}

function isUrl(text: string): boolean {
  return /^https?:\/\//i.test(text);
}

async function checkFile(
  path: string,
  { against, options, out, environment }: CheckInput,
): Promise<CheckOutcome> {
  const file = resolve(environment.directory, path);
  if (!existsSync(file)) {
    const hint =
      "Specify the file that exports your services, or the http:// or https:// URL that serves them.";
    throw new CliError("file-not-found", `File not found: ${file}`, { exitCode: ExitCode.notFound, hint });
  }
  if (options.header.length > 0)
    throw usageError("--header cannot be used with a file", { hint: "Remove --header, or check a URL." });
  const journals = journalSource(against, options, environment);
  const envFiles = options["env-file"].map((name) => resolve(environment.directory, name));
  const variables = withEnvFiles(environment.variables, envFiles, (message) => out.note(escapeLine(message)));
  const fileCheck = new FileReplayCheck(file, { ...environment, variables }, options["keep-in-flight"]);
  const ended = new AbortController();
  using _abortOnError = { [Symbol.dispose]: () => ended.abort() };
  const loaded = fileCheck.manifest.then(
    () => [file, ...fileCheck.loadedFiles],
    () => [],
  );
  const sourceWarnings = analyzeSources(loaded, environment, ended.signal);
  const report = await fileCheck.run(journals, (count) => {
    if (count % PROGRESS_EVERY === 0) out.progress(`${count} journals`);
  });
  out.endProgress();
  const failure = fileCheck.hasLostProcess ? "the new code crashed or blocked its process" : undefined;
  const changes = await changedTriggers(journals, await fileCheck.manifest, out);
  const warnings = [...(changes.warnings ?? []), ...(await sourceWarnings)];
  return { report, failure, ...changes, ...(warnings.length > 0 && { warnings }) };
}

/** Sends the same two requests as `deployments register --dry-run`. The server connects to the URL, and registers nothing. */
async function checkUrl(
  url: string,
  { against, options, out, environment }: CheckInput,
): Promise<CheckOutcome> {
  if (options["env-file"].length > 0)
    throw usageError("--env-file cannot be used with a URL", { hint: "Remove --env-file, or check a file." });
  if (against !== undefined && !isUrl(against))
    throw usageError("A URL cannot be checked against a file of journals", {
      hint: "Set --against to the admin API URL of a server that can reach the deployment.",
    });
  const filter = parseFilterFlags(options, environment.now());
  const code = {
    url,
    ...(options.header.length > 0 && { additionalHeaders: parseHeaderFlags(options.header) }),
  };
  const { deployments } = connectClient(
    { "admin-url": against, "ingress-url": undefined },
    environment,
  ).admin;
  // Without force and breaking, a removed handler would end the check with an error instead of appearing in its report.
  const {
    triggers = [],
    declarations,
    changes,
  } = await deployments.register({
    ...code,
    dryRun: true,
    force: true,
    breaking: true,
  });
  out.progress("Replaying in-flight invocations…");
  const report = await deployments
    .check({ ...code, filter, ...(options["keep-in-flight"] && { keepInFlight: true }) })
    .catch((error: unknown) => {
      const isUnsupported = error instanceof HoldfastClientError && error.details["field"] === "keepInFlight";
      throw isUnsupported ? keepInFlightUnsupported() : error;
    })
    .finally(() => out.endProgress());
  const compared = { triggers, ...(declarations && { declarations }) };
  const listed = changeWarnings(compared);
  const warnings = changes.flatMap(({ service, warnings: all }) =>
    all.filter((text) => !listed.includes(text)).map((text) => `${service}: ${text}`),
  );
  const isSilent = [...report.groups, ...report.schedules.findings].some(
    ({ cause }) => cause === "unreachable",
  );
  const failure = isSilent ? "the deployment did not return every verdict" : undefined;
  const hasRegisteredService = changes.some(({ change }) => change === "updated" || change === "unchanged");
  return { report, failure, hasRegisteredService, ...compared, ...(warnings.length > 0 && { warnings }) };
}

async function changedTriggers(
  { client }: ReplayCheckJournalSource,
  full: EndpointManifest,
  out: CliOutput,
): Promise<CheckTriggersResponse> {
  if (client === undefined) {
    out.note("Triggers and other definitions were not compared, because an export does not contain them.");
    return { triggers: [] };
  }
  // Schemas can exceed the server's limit for a request body, so those that the comparison does not read are omitted.
  const inputs = full.services.flatMap(({ handlers }) => handlers.map(({ inputSchema }) => inputSchema));
  const hasSmallInputs = JSON.stringify(inputs).length <= INPUT_SCHEMAS_LENGTH_MAX;
  if (!hasSmallInputs)
    out.note("Input fields were not compared, because their schemas are too large. Check a URL instead.");
  const services = full.services.map((service) => ({
    ...service,
    handlers: service.handlers.map(
      ({ inputSchema, outputSchema: _output, certain: _certain, promises: _promises, ...handler }) => ({
        ...handler,
        ...(hasSmallInputs && { inputSchema }),
      }),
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
  const kept = countKept(report);
  const invocations = {
    ...report,
    incompatible: report.incompatible - kept.incompatible,
    unknown: report.unknown - kept.unknown,
  };
  const parts = [invocations, report.schedules];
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
 * in flight. A kept invocation needs no verdict.
 */
function hasCheckedNothing({ report, hasRegisteredService }: CheckOutcome): boolean {
  const { unknown } = countKept(report);
  const invocations = { ...report, total: report.total - unknown, unknown: report.unknown - unknown };
  const part = [invocations, report.schedules].find(
    (each) => each.total > 0 || (hasRegisteredService !== true && hasUnchecked(each)),
  );
  return part !== undefined && part.compatible + part.incompatible === 0;
}

function journalSource(
  against: string | undefined,
  options: CliFilterValues,
  environment: CliEnv,
): ReplayCheckJournalSource {
  const filter = parseFilterFlags(options, environment.now());
  if (against === undefined || isUrl(against)) {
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
