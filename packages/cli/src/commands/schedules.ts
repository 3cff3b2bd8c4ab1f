/** The commands for schedules. */

import {
  countNoun,
  escapeLine,
  type OverlapPolicy,
  OVERLAP_POLICIES,
  SCHEDULE_STATUSES,
  type ScheduleInfo,
  type ScheduleOptions,
  scheduleOutcomeText,
  scheduleStatusText,
  scheduleTargetText,
  scheduleTimingText,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import {
  type ArgumentSpec,
  mutationFlags,
  type CliCommand,
  connectFlags,
  defineCommand,
  type CliOptionSpecs,
  type OptionValues,
  stringFlag,
  definedFields,
  listOption,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { callArgumentSpecs } from "../handler-calls/call-options.ts";
import { parseCallTarget } from "../handler-calls/call-target.ts";
import { parseTimeFlag } from "../invocations/filter-options.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn } from "../output/output.ts";
import { JSON_INPUT_HELP, readJsonArg } from "../shared/json-input.ts";
import { parseChoice, readCount } from "../shared/option-parsers.ts";
import { fetchPages } from "../shared/paged-output.ts";
import { showSchedule, showScheduleChange, printNextOccurrences } from "../shared/schedule-view.ts";

const NAME_ARGUMENT: ArgumentSpec = {
  name: "name",
  help: "schedule name, as shown by schedules list",
};

/** The options that `create` and `update` share. The server checks their values. */
const scheduleOptions = {
  cron: listOption(
    "EXPRESSION",
    'cron expression with an optional leading seconds field, e.g. "0 2 * * MON-FRI"',
  ),
  every: stringFlag("DURATION", "fixed interval instead of --cron, e.g. 90s or 15m"),
  zone: stringFlag("ZONE", "time zone for --cron, e.g. Europe/Berlin; default UTC"),
  start: stringFlag("TIME", "start time of the schedule; intervals are counted from it"),
  end: stringFlag("TIME", "end time of the schedule, e.g. 2030-01-31T08:00:00Z"),
  jitter: stringFlag("DURATION", "delay each run by a random duration up to this value"),
  overlap: stringFlag(
    "RULE",
    `what to do if an earlier run is still in progress: ${OVERLAP_POLICIES.join(", ")}; default skip`,
  ),
  "catch-up": stringFlag(
    "DURATION",
    "how late an occurrence may still run; by default one minute, but the most recent occurrence always runs",
  ),
  "pause-on-failure": { type: "boolean", help: "pause the schedule when a run fails" },
  key: stringFlag("KEY", "object key, or the key prefix for workflow runs"),
  scope: stringFlag("SCOPE", "scope of the runs, e.g. a tenant"),
  "limit-key": stringFlag("KEY", "limit key within the scope: a or a/b"),
  description: stringFlag("TEXT", "purpose of the schedule"),
} as const satisfies CliOptionSpecs;

/** Returns only the options that were given on the command line. */
function readScheduleOptions(options: OptionValues<typeof scheduleOptions>): ScheduleOptions {
  const { cron, every, zone, start, end, jitter, key, scope, description } = options;
  const all = {
    cron: cron.length > 1 ? cron : cron[0],
    every,
    zone,
    start,
    end,
    jitter,
    ...readOverlap(options.overlap),
    catchUp: options["catch-up"],
    pauseOnFailure: options["pause-on-failure"] || undefined,
    key,
    scope,
    limitKey: options["limit-key"],
    description,
  };
  return definedFields(all) as ScheduleOptions;
}

function readOverlap(text: string | undefined): { readonly overlap?: OverlapPolicy } {
  return text === undefined ? {} : { overlap: parseChoice(OVERLAP_POLICIES, text, "--overlap") };
}

const LIMIT_DEFAULT = 100;

export const list: CliCommand = defineCommand({
  description: "Schedules declared in code are listed first. Each group is sorted by name.",
  args: [{ name: "prefix", help: "name prefix", optional: true }],
  options: {
    service: stringFlag("NAME", "filter by target service"),
    scope: stringFlag("SCOPE", "filter by scope"),
    status: { type: "string", value: "STATUS", help: SCHEDULE_STATUSES.join(", ") },
    missed: { type: "boolean", help: "only schedules that have missed an occurrence" },
    limit: { type: "string", short: "n", value: "N", help: `show at most N; default ${LIMIT_DEFAULT}` },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast schedules list", help: "list all schedules" },
    { line: "holdfast schedules list --missed --json", help: "for scripts: one JSON object per line" },
  ],
  async run({ args: [prefix], options, out, admin }) {
    const { schedules } = admin;
    const { service, scope, status, missed } = options;
    const limit = readCount(options.limit, "--limit", LIMIT_DEFAULT);
    const filter = {
      ...definedFields({ prefix, service, scope }),
      ...(status === undefined ? {} : { status: parseChoice(SCHEDULE_STATUSES, status, "--status") }),
      ...(missed ? { missed } : {}),
    };
    const { items, hasMore } = await fetchPages(limit, (page) => schedules.list({ ...filter, ...page }));
    if (out.isJson) return items.forEach((info) => out.jsonLine(info));
    const columns: ReadonlyArray<CliListColumn<ScheduleInfo>> = [
      ["NAME", ({ name }) => name],
      ["TARGET", scheduleTargetText, "shrinks"],
      ["TIMING", scheduleTimingText, "shrinks"],
      ["STATUS", scheduleStatusText, "shrinks"],
      ["NEXT", (info) => (info.status === "active" ? relativeTime(info.next[0], out.now) : undefined)],
      ["MISSED", ({ counts }) => counts.missed, "right"],
      [
        "LAST",
        ({ times: [last] }) => (last === undefined ? undefined : scheduleOutcomeText(last)),
        "shrinks",
      ],
    ];
    out.list(
      items,
      columns,
      Object.keys(filter).length > 0 ? "No matching schedules." : "No schedules found.",
    );
    const warned = items.filter(({ warnings }) => warnings !== undefined).map(({ name }) => name);
    if (warned.length > 0)
      out.warnings([
        `Check the timing of ${warned.join(", ")}. For details, run: holdfast schedules describe NAME`,
      ]);
    if (hasMore) out.note("More schedules are available. Use --limit N to show more.");
  },
});

export const describe: CliCommand = defineCommand({
  args: [NAME_ARGUMENT],
  options: connectFlags,
  examples: [
    { line: "holdfast schedules describe nightly", help: "show recent outcomes and the next occurrences" },
  ],
  async run({ args, out, admin }) {
    const info = await admin.schedules.get(args[0] ?? "");
    out.result(info, () => showSchedule(out, info));
  },
});

export const create: CliCommand = defineCommand({
  description:
    "Prints a description of the schedule and its next three occurrences. Repeating the command with the same settings has no effect.",
  args: [{ name: "name", help: 'letters, digits, "_", ".", ":", "@" and "-"' }, ...callArgumentSpecs],
  options: {
    ...scheduleOptions,
    paused: { type: "boolean", help: "create the schedule paused, or pause it if it exists" },
    replace: { type: "boolean", help: "replace an existing schedule with this name, keeping its history" },
    "dry-run": { type: "boolean", help: "show the next occurrences without creating the schedule" },
    ...mutationFlags,
  },
  examples: [
    {
      line: `holdfast schedules create nightly --cron "0 2 * * *" --zone Europe/Berlin reports/nightly '{"full":true}'`,
      help: "run every night at 02:00",
    },
    {
      line: "holdfast schedules create sync.acme --every 15m --scope acme crm/sync",
      help: "run every 15 minutes for one customer",
    },
    {
      line: 'holdfast schedules create bills --cron "0 9 L * *" --dry-run bills/send',
      help: "preview the next occurrences",
    },
  ],
  async run({ args, options, out, environment, admin }) {
    const { ref, keyArgs } = parseCallTarget(args[1] ?? "", options.key);
    const [key] = keyArgs;
    const info = await admin.schedules.create(args[0] ?? "", ref, {
      ...readScheduleOptions(options),
      ...(key === undefined ? {} : { key }),
      input: await readJsonArg(args[2], "input", environment),
      paused: options.paused,
      replace: options.replace,
      dryRun: options["dry-run"],
    });
    if (!options["dry-run"]) return printNextOccurrences(out, info);
    out.result(info, () => showSchedule(out, info));
    out.note("Dry run: the schedule was not created.");
  },
});

export const update: CliCommand = defineCommand({
  description:
    "For a schedule declared in code, your changes override the code across deployments until you remove them with --unset.",
  args: [NAME_ARGUMENT],
  options: {
    ...scheduleOptions,
    input: stringFlag("JSON", JSON_INPUT_HELP),
    unset: listOption("OPTION", "reset an option to its value in the code, or to the default"),
    ...mutationFlags,
  },
  examples: [
    {
      line: 'holdfast schedules update reports/nightly --cron "0 4 * * *"',
      help: "override the cron expression in the code",
    },
    { line: "holdfast schedules update reports/nightly --unset cron", help: "remove the override" },
  ],
  async run({ args, options, out, environment, admin }) {
    const unset = options.unset
      .map((option) => parseChoice([...Object.keys(scheduleOptions), "input"], option, "--unset"))
      .map((option) => [option.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()), null] as const);
    const input = await readJsonArg(options.input, "input", environment);
    const changes = {
      ...Object.fromEntries(unset),
      ...readScheduleOptions(options),
      ...(input === undefined ? {} : { input }),
    };
    if (Object.keys(changes).length === 0)
      throw usageError("Specify at least one option to change", { hint: 'For example: --cron "0 4 * * *"' });
    printNextOccurrences(out, await admin.schedules.update(args[0] ?? "", changes));
  },
});

export const pause: CliCommand = defineCommand({
  description:
    "Occurrences are skipped until the schedule is resumed, including those already waiting. Runs in progress continue. The schedule's status shows the --reason text.",
  args: [NAME_ARGUMENT],
  options: mutationFlags,
  examples: [
    { line: 'holdfast schedules pause nightly --reason "warehouse migration"', help: "pause with a reason" },
  ],
  async run({ args, out, admin }) {
    showScheduleChange(out, await admin.schedules.pause(args[0] ?? ""));
  },
});

export const resume: CliCommand = defineCommand({
  description:
    "The schedule continues with its next occurrence. To run the occurrences that were skipped during the pause, use schedules backfill.",
  args: [NAME_ARGUMENT],
  options: mutationFlags,
  examples: [{ line: "holdfast schedules resume nightly", help: "resume a paused schedule" }],
  async run({ args, out, admin }) {
    showScheduleChange(out, await admin.schedules.resume(args[0] ?? ""));
  },
});

export const run: CliCommand = defineCommand({
  description: "Prints the invocation ID. You can also run a paused schedule, which stays paused.",
  args: [NAME_ARGUMENT],
  options: {
    overlap: { ...scheduleOptions.overlap, help: "override the schedule's overlap policy" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast schedules run nightly", help: "run immediately" },
    {
      line: "holdfast schedules run nightly --overlap allow",
      help: "run even if an earlier run is still in progress",
    },
  ],
  async run({ args, options, out, admin }) {
    const { schedules } = admin;
    const time = await schedules.run(args[0] ?? "", readOverlap(options.overlap));
    if (time.outcome === "skipped" || time.outcome === "missed") {
      throw new CliError("schedule-not-run", `The run was ${scheduleOutcomeText(time)}`, {
        exitCode: ExitCode.conflict,
        hint: "Use --overlap queue to wait for the earlier run, or --overlap allow to run concurrently.",
      });
    }
    out.result(time, () => out.print(time.invocationId ?? "Queued: waiting for an earlier run."));
  },
});

const remove: CliCommand = defineCommand({
  description: "Also deletes the schedule's history. Runs in progress continue.",
  args: [NAME_ARGUMENT],
  options: mutationFlags,
  examples: [{ line: "holdfast schedules delete sync.acme", help: "delete a customer's schedule" }],
  async run({ args, out, admin }) {
    const info = await admin.schedules.delete(args[0] ?? "");
    out.result({ ...info, removed: true }, () => out.print(escapeLine(`${info.name} removed`)));
  },
});
export { remove as delete };

export const purge: CliCommand = defineCommand({
  description:
    "A deleted schedule leaves its name, key and run periods, so that a backfill does not repeat its occurrences. " +
    "This command erases them, and first deletes the schedule if it still exists.",
  args: [NAME_ARGUMENT],
  options: mutationFlags,
  examples: [{ line: "holdfast schedules purge sync.acme", help: "erase a former customer's schedule" }],
  async run({ args: [name = ""], out, admin }) {
    const { purged } = await admin.schedules.purge(name);
    out.result({ name, purged }, () =>
      out.print(escapeLine(purged ? `${name} purged` : `Nothing is stored for ${name}`)),
    );
  },
});

export const backfill: CliCommand = defineCommand({
  description:
    "Runs the occurrences from --from to --to, inclusive, one at a time. The occurrences are computed from the current settings. " +
    "Those that already ran are skipped. If the history does not show whether an occurrence ran, the command fails and starts nothing.",
  args: [NAME_ARGUMENT],
  options: {
    from: stringFlag(
      "TIME",
      "start of the range: a time, a date in the schedule's time zone, or a duration ago, e.g. 3d",
    ),
    to: stringFlag("TIME", "end of the range; a date includes that whole day; default now"),
    again: { type: "boolean", help: "also run occurrences that already ran, except retained workflow runs" },
    "include-unknown": { type: "boolean", help: "also run occurrences that may already have run" },
    overlap: {
      ...scheduleOptions.overlap,
      help: "overlap policy; default queue; allow runs them all concurrently",
    },
    "dry-run": { type: "boolean", help: "list the occurrences without running them" },
    ...mutationFlags,
  },
  examples: [
    {
      line: "holdfast schedules backfill nightly --from 3d --dry-run",
      help: "list the occurrences of the last three days that did not run",
    },
    {
      line: "holdfast schedules backfill nightly --from 2026-03-01 --to 2026-03-31 --again",
      help: "run all of March again",
    },
  ],
  async run({ args, options, out, admin }) {
    if (options.from === undefined)
      throw usageError("A backfill requires --from", { hint: "For example: --from 3d" });
    const response = await admin.schedules.backfill(args[0] ?? "", {
      from: parseBound(options.from, "--from", out.now),
      to: parseBound(options.to ?? "0s", "--to", out.now),
      again: options.again,
      ...(options["include-unknown"] ? { includeUnknown: true } : {}),
      dryRun: options["dry-run"],
      ...readOverlap(options.overlap),
    });
    out.result(response, () => {
      const { times, leftOut } = response;
      for (const time of times) out.print(time);
      const left =
        leftOut === 0 ? "" : `; ${leftOut} skipped as already run or waiting (use --again to include them)`;
      const verb = options["dry-run"] ? "would run" : "submitted";
      out.note(`${countNoun(times.length, "occurrence")} ${verb}${left}.`);
    });
  },
});

/** Parses a range bound. A date is not converted to an instant, because only the server knows the schedule's time zone. */
function parseBound(text: string, option: string, now: number): string {
  const instant = parseTimeFlag(text, option, now);
  return /^\d{4}[-/]\d\d?[-/]\d\d?$/.test(text.trim()) ? instant.slice(0, "2030-01-31".length) : instant;
}
