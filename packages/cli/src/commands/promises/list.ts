import type { AdminClient } from "@holdfast/client";
import { isUnlimitedTime, type OpenDecision, type PromiseInfo } from "@holdfast/protocol";

import { defineCommand, type Command } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { relativeTime } from "../../output/format-time.ts";
import type { ItemColumn, Output } from "../../output/output.ts";
import { previewText } from "../../output/print-value.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { OBJECT_HELP, parseObjectAddress } from "../../shared/object-address.ts";
import { promiseOptions, promiseStatusCell } from "../../shared/promise-address.ts";

export const list: Command = defineCommand({
  args: [
    {
      name: "workflow",
      help: `${OBJECT_HELP}; omit it to list all pending promises and awakeables that invocations are waiting for, oldest first`,
      optional: true,
    },
  ],
  options: promiseOptions,
  examples: [
    { line: "holdfast promises list", help: "list pending promises and awakeables" },
    { line: "holdfast promises list deploy/shop@42", help: "list the promises of a workflow run" },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectClient(options, environment);
    if (args[0] === undefined) {
      await listDecisions(admin, out);
      return;
    }
    const { service, key } = parseObjectAddress(args[0]);
    const promises = await admin.promises(service, key, readFlowControl(options));
    out.result(promises, () => {
      const columns: ReadonlyArray<ItemColumn<PromiseInfo>> = [
        ["NAME", ({ name }) => name],
        ["STATUS", ({ status }) => promiseStatusCell(status)],
        ["COMPLETED", ({ completedAt }) => relativeTime(completedAt, out.now)],
        ["VALUE", valueText, "shrinks"],
      ];
      out.list(promises, columns, "No promises found.");
      const [first] = promises.flatMap(({ unclaimedUntil }) => unclaimedUntil ?? []).toSorted();
      const until = relativeTime(first, out.now);
      const expiry = isUnlimitedTime(first) ? "do not expire" : `the first one expires ${until}`;
      if (until !== undefined)
        out.note(`The workflow has not started. Its settled promises are retained, and ${expiry}.`);
    });
  },
});

function valueText({ value, failure, waiting }: PromiseInfo): string {
  const waiters = waiting.length > 0 ? `awaited by ${waiting.join(", ")}` : "";
  return failure?.message ?? (value === undefined ? waiters : previewText(value));
}

async function listDecisions(admin: AdminClient, out: Output): Promise<void> {
  const decisions: OpenDecision[] = [];
  let cursor: string | undefined;
  do {
    const page = await admin.decisions(cursor === undefined ? {} : { cursor });
    decisions.push(...page.items);
    cursor = page.nextCursor;
  } while (cursor !== undefined);
  const columns: ReadonlyArray<ItemColumn<OpenDecision>> = [
    ["SINCE", ({ since }) => relativeTime(since, out.now)],
    ["TIMEOUT", ({ until }) => relativeTime(until, out.now)],
    ["WAITING FOR", ({ promise, awakeable }) => promise ?? awakeable, "shrinks"],
    ["TARGET", ({ invocation }) => invocation.target, "shrinks"],
    ["ID", ({ invocation }) => invocation.id],
  ];
  out.listResult(decisions, columns, "No invocations are waiting for a promise or awakeable.");
  if (out.isJson || decisions.length > 0) return;
  // Waits for events have the same wait reason.
  if ((await admin.invocations.list({ reason: ["decision"] })).items.length > 0)
    out.note(
      "Some invocations are waiting for an event. To list them, run: holdfast invocations list --reason decision",
    );
}
