/** The commands for workflow promises and awakeables. */

import type { AdminClient } from "@holdfast/client";
import { isFarFutureTime, type OpenDecision, parseAwakeableId, type PromiseInfo } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { mutationFlags, type CliCommand, defineCommand } from "../command.ts";
import { parseFlowControlOptions } from "../handler-calls/call-options.ts";
import { formatTimeWithRelative, relativeTime, formatRetentionEnd } from "../output/format-time.ts";
import type { CliListColumn, CliOutput } from "../output/output.ts";
import { formatValuePreview } from "../output/print-value.ts";
import { JSON_INPUT_HELP, readJsonArg } from "../shared/json-input.ts";
import { OBJECT_ADDRESS_HELP, parseObjectAddress } from "../shared/object-address.ts";
import { pagedItems } from "../shared/paged-output.ts";
import {
  parsePromiseAddress,
  promiseArgumentSpecs,
  promiseCliOptions,
  promiseStatusCell,
  readAwakeableArgs,
  reportAwakeableSettled,
  settlePromiseArgumentSpecs,
  settlePromise,
} from "../shared/promise-arguments.ts";
import { rejectUnsafeInts } from "../shared/unsafe-integer-check.ts";

export const list: CliCommand = defineCommand({
  args: [
    {
      name: "workflow",
      help: `${OBJECT_ADDRESS_HELP}; omit it to list all pending promises and awakeables that invocations are waiting for, oldest first`,
      optional: true,
    },
  ],
  options: promiseCliOptions,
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
    const promises = await admin.promises(service, key, parseFlowControlOptions(options));
    out.result(promises, () => {
      const columns: ReadonlyArray<CliListColumn<PromiseInfo>> = [
        ["NAME", ({ name }) => name],
        ["STATUS", ({ status }) => promiseStatusCell(status)],
        ["COMPLETED", ({ completedAt }) => relativeTime(completedAt, out.now)],
        ["VALUE", valueText, "shrinks"],
      ];
      out.list(promises, columns, "No promises found.");
      const [first] = promises.flatMap(({ unclaimedUntil }) => unclaimedUntil ?? []).toSorted();
      const until = relativeTime(first, out.now);
      const expiry = isFarFutureTime(first) ? "do not expire" : `the first one expires ${until}`;
      if (until !== undefined)
        out.note(`The workflow has not started. Its settled promises are retained, and ${expiry}.`);
    });
  },
});

function valueText({ value, failure, waiting }: PromiseInfo): string {
  const waiters = waiting.length > 0 ? `awaited by ${waiting.join(", ")}` : "";
  return failure?.message ?? (value === undefined ? waiters : formatValuePreview(value));
}

async function listDecisions(admin: AdminClient, out: CliOutput): Promise<void> {
  const decisions: OpenDecision[] = [];
  for await (const decision of pagedItems((page) => admin.decisions(page))) decisions.push(decision);
  const columns: ReadonlyArray<CliListColumn<OpenDecision>> = [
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

export const peek: CliCommand = defineCommand({
  args: promiseArgumentSpecs,
  options: promiseCliOptions,
  examples: [
    { line: "holdfast promises peek deploy/shop@42 approval", help: "show the status of a promise" },
    {
      line: "holdfast promises peek deploy/shop@42 approval --json | jq .value.json",
      help: "print its value",
    },
  ],
  async run({ args, options, out, admin }) {
    const { service, key, name } = parsePromiseAddress(args);
    const promise = await admin.promise(service, key, name, parseFlowControlOptions(options));
    out.result(promise, () =>
      out.fields([
        ["Status", promiseStatusCell(promise.status)],
        ["Value", promise.value === undefined ? undefined : formatValuePreview(promise.value)],
        ["Failure", promise.failure?.message],
        ["Completed", formatTimeWithRelative(promise.completedAt, out.now)],
        ["Retained until", formatRetentionEnd(promise.unclaimedUntil, out.now)],
        ["Awaited by", promise.waiting.length > 0 ? promise.waiting.join(", ") : undefined],
      ]),
    );
  },
});

export const resolve: CliCommand = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settlePromiseArgumentSpecs({ name: "value", help: JSON_INPUT_HELP }),
  options: { ...promiseCliOptions, ...mutationFlags },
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
      const provided = await readJsonArg(text, "value", environment);
      const invocationId = parseAwakeableId(id)?.invocationId;
      if (invocationId !== undefined) await rejectUnsafeInts(provided, "value", { admin, invocationId });
      return reportAwakeableSettled(id, await admin.settleAwakeable(id).resolve(provided), out);
    }
    const value = await readJsonArg(args[2], "value", environment);
    const address = parsePromiseAddress(args);
    await rejectUnsafeInts(value, "value", { admin, service: address.service });
    return settlePromise(admin, address, parseFlowControlOptions(options), { ok: true, value }, out);
  },
});

/** The code that the ingress assigns to a rejection that specifies none. */
const REJECTION_CODE = 500;

export const reject: CliCommand = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settlePromiseArgumentSpecs({ name: "reason", help: "the error message" }),
  options: { ...promiseCliOptions, ...mutationFlags },
  examples: [
    {
      line: `holdfast promises reject deploy/shop@42 approval "not before Monday"`,
      help: "fail the handler's wait with this error message",
    },
  ],
  async run({ args, options, out, admin }) {
    const awakeable = readAwakeableArgs(args);
    const message = awakeable === undefined ? args[2] : awakeable.text;
    if (message === undefined) throw usageError("A reason is required");
    if (awakeable !== undefined)
      return reportAwakeableSettled(
        awakeable.id,
        await admin.settleAwakeable(awakeable.id).reject(message),
        out,
      );
    const rejection = { ok: false, reason: "rejected", code: REJECTION_CODE, message } as const;
    return settlePromise(admin, parsePromiseAddress(args), parseFlowControlOptions(options), rejection, out);
  },
});
