import { countNoun, type RedeliveredEvents } from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { changeOptions, confirmOption, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { eventFilterOptions, readEventFilter } from "./selection.ts";

const SKIP_REASONS: ReadonlyArray<readonly [keyof RedeliveredEvents["skipped"], string]> = [
  ["alreadyDelivered", "that the handler has already received"],
  ["unknown", "whose recipients an older server did not record. Use --again to include such events"],
  ["withoutKey", "without a key, because the handler needs one"],
];

const AGAIN_WARNING =
  "--again does not repair a failed invocation. It starts a new one, and a later restart of the failed one repeats the work.";
const NOTHING_MISSED =
  "No missed events match. An event counts as missed only if its name had no subscriber left. " +
  "If this subscriber was removed while others remained, run the same command without --missed.";

export const redeliver: Command = defineCommand({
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
    ...confirmOption,
    ...changeOptions,
  },
  examples: [
    {
      line: "holdfast events redeliver order/paid receipts/send --missed",
      help: "deliver the events that arrived while the name had no subscriber",
    },
  ],
  async run({ args: [name = "", subscriber = ""], options, out, environment }) {
    const [, service, handler] = /^([^/]+)\/([^/]+)$/.exec(subscriber) ?? [];
    if (service === undefined || handler === undefined)
      throw usageError("Specify the subscriber as SERVICE/HANDLER");
    const { events } = connectClient(options, environment).admin;
    const request = { ...readEventFilter(options, out.now), name, service, handler, again: options.again };
    const dryRun = options["dry-run"];
    const restartHint = `To repair failed deliveries, run: holdfast invocations restart --service ${service} --handler ${handler} --result failure`;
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
