import { defineCommand, type Command } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { fullTime, retentionEnd } from "../../output/format-time.ts";
import { previewText } from "../../output/print-value.ts";
import { connectClient } from "../../shared/connect-client.ts";
import {
  parsePromiseAddress,
  promiseArgs,
  promiseOptions,
  promiseStatusCell,
} from "../../shared/promise-address.ts";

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
  async run({ args, options, out, environment }) {
    const { service, key, name } = parsePromiseAddress(args);
    const promise = await connectClient(options, environment).admin.promise(
      service,
      key,
      name,
      readFlowControl(options),
    );
    out.result(promise, () =>
      out.fields([
        ["Status", promiseStatusCell(promise.status)],
        ["Value", promise.value === undefined ? undefined : previewText(promise.value)],
        ["Failure", promise.failure?.message],
        ["Completed", fullTime(promise.completedAt, out.now)],
        ["Retained until", retentionEnd(promise.unclaimedUntil, out.now)],
        ["Awaited by", promise.waiting.length > 0 ? promise.waiting.join(", ") : undefined],
      ]),
    );
  },
});
