import { readFlow } from "../../calling/call-options.ts";
import { usageError } from "../../cli-error.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import {
  awakeableIn,
  promiseAddress,
  promiseOptions,
  reportAwakeable,
  reportSettled,
  settledArgs,
  warnIfNotStarted,
} from "../../shared/promise-address.ts";

/** The code that the ingress assigns to a rejection that specifies none. */
const REJECTION_CODE = 500;

export const reject: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settledArgs({ name: "reason", help: "the error message" }),
  options: { ...promiseOptions, ...changeOptions },
  examples: [
    {
      line: `holdfast promises reject deploy/shop@42 approval "not before Monday"`,
      help: "make the workflow's await throw an error with this message",
    },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectTo(options, environment);
    const awakeable = awakeableIn(args);
    const message = awakeable === undefined ? args[2] : awakeable.text;
    if (message === undefined) throw usageError("A reason is required");
    if (awakeable !== undefined)
      return reportAwakeable(awakeable.id, await admin.settleAwakeable(awakeable.id).reject(message), out);
    const address = promiseAddress(args);
    const settled = await admin
      .settlePromise(address.service, address.key, address.name, readFlow(options))
      .reject(message);
    const exitCode = reportSettled(
      address,
      settled,
      { ok: false, reason: "rejected", code: REJECTION_CODE, message },
      out,
    );
    await warnIfNotStarted(admin, address, readFlow(options), out);
    return exitCode;
  },
});
