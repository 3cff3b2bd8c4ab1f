/** The commands for events. */

import {
  countNoun,
  type DeletedEvents,
  type EventFilter,
  type EventInfo,
  type EventSelection,
  type RedeliveredEvents,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  mutationFlags,
  type CliCommand,
  yesFlag,
  connectFlags,
  defineCommand,
  type CliOptionSpecs,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { parseFlowControlOptions } from "../handler-calls/call-options.ts";
import { parseTimeFlag } from "../invocations/filter-options.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliListColumn } from "../output/output.ts";
import { formatValuePreview } from "../output/print-value.ts";
import { JSON_INPUT_HELP, readJsonArg } from "../shared/json-input.ts";
import { pagingOptions, printPagedRows } from "../shared/paged-output.ts";
import { rejectUnsafeInts } from "../shared/unsafe-integer-check.ts";

const eventSelectionOptions = {
  key: stringFlag("KEY", "only events with this key"),
  scope: stringFlag("SCOPE", "only events in this scope; default all scopes"),
  id: stringFlag("ID", "only the event with this ID"),
  before: stringFlag("TIME", "only events before this time, or older than a duration such as 2h"),
} as const satisfies CliOptionSpecs;

const eventFilterOptions = {
  ...eventSelectionOptions,
  after: stringFlag("TIME", "only events after this time, or newer than a duration such as 2h"),
  missed: { type: "boolean", help: "only events that arrived after their name had lost a subscriber" },
} as const satisfies CliOptionSpecs;

function readEventSelection({ key, scope, id, before }: EventSelection, now: number): EventSelection {
  return {
    key,
    scope,
    id,
    before: before === undefined ? undefined : parseTimeFlag(before, "--before", now),
  };
}

function readEventFilter(options: EventFilter, now: number): EventFilter {
  const after = options.after === undefined ? undefined : parseTimeFlag(options.after, "--after", now);
  return { ...readEventSelection(options, now), after, missed: options.missed };
}

export const send: CliCommand = defineCommand({
  description: "Prints the event ID as soon as the event is durably stored.",
  args: [
    { name: "name", help: "name of the event" },
    { name: "payload", help: JSON_INPUT_HELP, optional: true },
  ],
  options: {
    key: stringFlag("KEY", "key of the event; the CLI cannot derive it from the payload"),
    id: stringFlag("ID", "events with the same ID are sent once, so the command is safe to retry"),
    scope: stringFlag("SCOPE", "scope of the event, e.g. a tenant"),
    ...connectFlags,
  },
  examples: [
    {
      line: `holdfast events send order/paid '{"order":"4711"}' --key 4711`,
      help: "start the subscribers, and wake the invocations that are waiting for this key",
    },
  ],
  async run({ args: [name = "", provided], options, out, environment, client, admin }) {
    const payload = await readJsonArg(provided, "payload", environment);
    const hint =
      "Check --admin-url and the admin token, or send the event to the ingress with an HTTP client.";
    await rejectUnsafeInts(payload, "payload", { admin, event: name, hint });
    const address = { key: options.key, id: options.id, ...parseFlowControlOptions(options) };
    const sent = await client.emit({ name }, payload, address);
    out.result(sent, () => {
      out.print(sent.id);
      if (sent.status === "PreviouslyAccepted") out.note("An event with this ID was already sent.");
      for (const { service, handler, invocationId } of sent.started)
        out.note(
          `Starts ${service}/${handler} ${invocationId === undefined ? "in a batch" : `as ${invocationId}`}`,
        );
    });
  },
});

export const list: CliCommand = defineCommand({
  description: "Lists the retained events, ordered by scope, name, key and time.",
  args: [{ name: "name", help: "name of the events; default all names", optional: true }],
  options: {
    ...eventFilterOptions,
    newest: { type: "boolean", help: "order the events by time, newest first" },
    ...pagingOptions,
    ...connectFlags,
  },
  examples: [
    { line: "holdfast events list --key 4711", help: "list the events of all names that have this key" },
    { line: "holdfast events list order/paid --missed", help: "list the events that a subscriber missed" },
  ],
  async run({ args: [name], options, out, admin }) {
    const columns: ReadonlyArray<CliListColumn<EventInfo>> = [
      ["NAME", (event) => event.name, "shrinks"],
      ["KEY", ({ key }) => key, "shrinks"],
      ["SCOPE", ({ scope }) => scope],
      ["ID", ({ id }) => id],
      ["ACCEPTED", ({ acceptedAt }) => relativeTime(acceptedAt, out.now)],
      ["DELIVERED TO", recipientsText, "shrinks"],
      ["PAYLOAD", ({ value }) => formatValuePreview(value), "shrinks"],
    ];
    const found = admin.events.each({
      name,
      sort: options.newest === true ? "time" : undefined,
      ...readEventFilter(options, out.now),
    });
    await printPagedRows(out, found, options, { columns, empty: "No events found." });
  },
});

function recipientsText({ deliveredTo, missed }: EventInfo): string {
  const recipients = (deliveredTo?.join(", ") ?? "unknown") || "none";
  return missed ? `${recipients} (missed)` : recipients;
}

const SKIP_REASONS: ReadonlyArray<readonly [keyof RedeliveredEvents["skipped"], string]> = [
  [
    "alreadyDelivered",
    "that the handler has already received, or that another handler received in its place",
  ],
  ["unknown", "whose recipients an older server did not record. Use --again to include such events"],
  ["withoutKey", "without a key, because the handler needs one"],
];

const AGAIN_WARNING =
  "--again does not repair a failed invocation. It starts a new one, and a later restart of the failed one repeats the work.";
const NOTHING_MISSED =
  "No missed events match. An event counts as missed only if a release had removed a subscriber without adding another. " +
  "To deliver all events that this subscriber has not received, run the same command without --missed.";

export const redeliver: CliCommand = defineCommand({
  description:
    "Delivers retained events to one subscriber. Other subscribers and waits receive nothing. " +
    "Events that the handler has already received are skipped, so the command is safe to repeat.",
  args: [
    { name: "name", help: "name of the events" },
    { name: "handler", help: "the subscriber, as SERVICE/HANDLER" },
  ],
  options: {
    ...eventFilterOptions,
    again: {
      type: "boolean",
      help: "also deliver the events that the handler has already received; does not repair a failure",
    },
    "dry-run": { type: "boolean", help: "count the events without delivering them" },
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [
    {
      line: "holdfast events redeliver order/paid receipts/send --missed",
      help: "deliver the events that arrived while the handler was not subscribed",
    },
  ],
  async run({ args: [name = "", subscriber = ""], options, out, admin }) {
    const [, service, handler] = /^([^/]+)\/([^/]+)$/.exec(subscriber) ?? [];
    if (service === undefined || handler === undefined)
      throw usageError("Specify the subscriber as SERVICE/HANDLER");
    const { events } = admin;
    const request = { ...readEventFilter(options, out.now), name, service, handler, again: options.again };
    const dryRun = options["dry-run"];
    const restartHint = `To repair failed deliveries, run: holdfast repair --service ${service} --handler ${handler} --since 7d`;
    // The warning must precede the confirmation.
    if (options.again) out.note(`${AGAIN_WARNING}\n${restartHint}`);
    let result = await events.redeliver({ ...request, dryRun: dryRun || !options.yes });
    if (!dryRun && !options.yes && result.delivered > 0) {
      if (!(await out.confirm(`Deliver ${countNoun(result.delivered, "event")} to ${subscriber}?`)))
        return ExitCode.failed;
      result = await events.redeliver(request);
    }
    out.result(result, () => {
      out.print(
        `${dryRun ? "Would deliver" : "Delivered"} ${countNoun(result.delivered, "event")} to ${subscriber}`,
      );
      for (const [reason, text] of SKIP_REASONS)
        if (result.skipped[reason] > 0)
          out.note(`Skipped ${countNoun(result.skipped[reason], "event")} ${text}.`);
      const { alreadyDelivered, unknown, withoutKey } = result.skipped;
      if (alreadyDelivered + unknown > 0) out.note(restartHint);
      if (options.missed && result.delivered + alreadyDelivered + unknown + withoutKey === 0)
        out.note(NOTHING_MISSED);
    });
    return ExitCode.ok;
  },
});

const remove: CliCommand = defineCommand({
  description:
    "Deletes retained events, and removes them from the batches that have not started. " +
    "Invocations keep the payloads that they have received.",
  args: [{ name: "name", help: "name of the events; default all names", optional: true }],
  options: {
    ...eventSelectionOptions,
    "dry-run": { type: "boolean", help: "count the events without deleting them" },
    ...yesFlag,
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast events delete --key ada", help: "delete the events of all names that have this key" },
    {
      line: "holdfast events delete page/viewed --before 1d -y",
      help: "delete the older events of one name",
    },
  ],
  async run({ args: [name], options, out, admin }) {
    if (!name && !options.key && !options.scope) throw usageError("Specify a name, --key or --scope");
    const { events } = admin;
    const selection = { name, ...readEventSelection(options, out.now) };
    const dryRun = options["dry-run"];
    if (!dryRun && !options.yes) {
      const plan = await events.delete({ ...selection, dryRun: true });
      const question = `Delete ${totalsText(plan)}?`;
      if (plan.deleted + plan.removedFromBatches > 0 && !(await out.confirm(question)))
        return ExitCode.failed;
    }
    const result = await events.delete({ ...selection, dryRun });
    out.result(result, () => out.print(`${dryRun ? "Would delete" : "Deleted"} ${totalsText(result)}`));
    return ExitCode.ok;
  },
});
export { remove as delete };

function totalsText({ deleted, removedFromBatches }: DeletedEvents): string {
  const batched =
    removedFromBatches > 0 ? ` and ${countNoun(removedFromBatches, "copy", "copies")} in open batches` : "";
  return countNoun(deleted, "event") + batched;
}
