import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { connectClient } from "../../shared/connect-client.ts";
import {
  readAwakeableArgs,
  parsePromiseAddress,
  promiseOptions,
  reportAwakeable,
  reportSettled,
  settleArgs,
  warnIfNotStarted,
} from "../../shared/promise-address.ts";

/** The code that the ingress assigns to a rejection that specifies none. */
const REJECTION_CODE = 500;

export const reject: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settleArgs({ name: "reason", help: "the error message" }),
  options: { ...promiseOptions, ...changeOptions },
  examples: [
    {
      line: `holdfast promises reject deploy/shop@42 approval "not before Monday"`,
      help: "make the workflow's await throw an error with this message",
    },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectClient(options, environment);
    const awakeable = readAwakeableArgs(args);
    const message = awakeable === undefined ? args[2] : awakeable.text;
    if (message === undefined) throw usageError("A reason is required");
    if (awakeable !== undefined)
      return reportAwakeable(awakeable.id, await admin.settleAwakeable(awakeable.id).reject(message), out);
    const address = parsePromiseAddress(args);
    const settled = await admin
      .settlePromise(address.service, address.key, address.name, readFlowControl(options))
      .reject(message);
    const exitCode = reportSettled(
      address,
      settled,
      { ok: false, reason: "rejected", code: REJECTION_CODE, message },
      out,
    );
    await warnIfNotStarted(admin, address, readFlowControl(options), out);
    return exitCode;
  },
});
