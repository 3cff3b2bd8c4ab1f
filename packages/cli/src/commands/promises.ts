/** The commands for workflow promises and awakeables. */

import type { AdminClient } from "@holdfast/client";
import { isUnlimitedTime, type OpenDecision, parseAwakeableId, type PromiseInfo } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { mutationOptions, type Command, defineCommand } from "../command.ts";
import { readFlowControl } from "../handler-calls/call-options.ts";
import { fullTime, relativeTime, formatRetentionEnd } from "../output/format-time.ts";
import type { ItemColumn, Output } from "../output/output.ts";
import { previewText } from "../output/print-value.ts";
import { JSON_INPUT_HELP, readJson } from "../shared/json-input.ts";
import { OBJECT_HELP, parseObjectAddress } from "../shared/object-address.ts";
import { pagedItems } from "../shared/paged-output.ts";
import {
  parsePromiseAddress,
  promiseArgs,
  promiseOptions,
  promiseStatusCell,
  readAwakeableArgs,
  reportAwakeable,
  settlePromiseArgs,
  settlePromise,
} from "../shared/promise-arguments.ts";
import { checkLargeIntegers } from "../shared/unsafe-integer-check.ts";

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
  async run({ args, options, out, admin }) {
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
  for await (const decision of pagedItems((page) => admin.decisions(page))) decisions.push(decision);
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

export const peek: Command = defineCommand({
  args: promiseArgs,
  options: promiseOptions,
  examples: [
    { line: "holdfast promises peek deploy/shop@42 approval", help: "show the status of a promise" },
    {
      line: "holdfast promises peek deploy/shop@42 approval --json | jq .value.json",
      help: "print its value",
    },
  ],
  async run({ args, options, out, admin }) {
    const { service, key, name } = parsePromiseAddress(args);
    const promise = await admin.promise(service, key, name, readFlowControl(options));
    out.result(promise, () =>
      out.fields([
        ["Status", promiseStatusCell(promise.status)],
        ["Value", promise.value === undefined ? undefined : previewText(promise.value)],
        ["Failure", promise.failure?.message],
        ["Completed", fullTime(promise.completedAt, out.now)],
        ["Retained until", formatRetentionEnd(promise.unclaimedUntil, out.now)],
        ["Awaited by", promise.waiting.length > 0 ? promise.waiting.join(", ") : undefined],
      ]),
    );
  },
});

export const resolve: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settlePromiseArgs({ name: "value", help: JSON_INPUT_HELP }),
  options: { ...promiseOptions, ...mutationOptions },
  examples: [
    {
      line: `holdfast promises resolve deploy/shop@42 approval '{"ok":true}'`,
      help: "resolve a workflow's promise",
    },
    { line: `holdfast promises resolve sign_1bcDe… '"paid"'`, help: "resolve an awakeable" },
  ],
  async run({ args, options, out, environment, admin }) {
    const awakeable = readAwakeableArgs(args);
    if (awakeable !== undefined) {
      const { id, text } = awakeable;
      const provided = await readJson(text, "value", environment);
      const invocationId = parseAwakeableId(id)?.invocationId;
      if (invocationId !== undefined) await checkLargeIntegers(provided, "value", { admin, invocationId });
      return reportAwakeable(id, await admin.settleAwakeable(id).resolve(provided), out);
    }
    const value = await readJson(args[2], "value", environment);
    const address = parsePromiseAddress(args);
    await checkLargeIntegers(value, "value", { admin, service: address.service });
    return settlePromise(admin, address, readFlowControl(options), { ok: true, value }, out);
  },
});

/** The code that the ingress assigns to a rejection that specifies none. */
const REJECTION_CODE = 500;

export const reject: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settlePromiseArgs({ name: "reason", help: "the error message" }),
  options: { ...promiseOptions, ...mutationOptions },
  examples: [
    {
      line: `holdfast promises reject deploy/shop@42 approval "not before Monday"`,
      help: "make the workflow's await throw an error with this message",
    },
  ],
  async run({ args, options, out, admin }) {
    const awakeable = readAwakeableArgs(args);
    const message = awakeable === undefined ? args[2] : awakeable.text;
    if (message === undefined) throw usageError("A reason is required");
    if (awakeable !== undefined)
      return reportAwakeable(awakeable.id, await admin.settleAwakeable(awakeable.id).reject(message), out);
    const rejection = { ok: false, reason: "rejected", code: REJECTION_CODE, message } as const;
    return settlePromise(admin, parsePromiseAddress(args), readFlowControl(options), rejection, out);
  },
});
