import { parseAwakeableId } from "@holdfast/protocol";

import { readFlow } from "../../calling/call-options.ts";
import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { JSON_HELP, readJson } from "../../shared/json-input.ts";
import { checkLargeIntegers } from "../../shared/large-numbers.ts";
import {
  awakeableIn,
  promiseAddress,
  promiseOptions,
  reportAwakeable,
  reportSettled,
  settledArgs,
  warnIfNotStarted,
} from "../../shared/promise-address.ts";

export const resolve: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settledArgs({ name: "value", help: JSON_HELP }),
  options: { ...promiseOptions, ...changeOptions },
  examples: [
    {
      line: `holdfast promises resolve deploy/shop@42 approval '{"ok":true}'`,
      help: "resolve a workflow's promise",
    },
    { line: `holdfast promises resolve sign_1bcDe… '"paid"'`, help: "resolve an awakeable" },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectTo(options, environment);
    const awakeable = awakeableIn(args);
    if (awakeable !== undefined) {
      const { id, text } = awakeable;
      const given = await readJson(text, "value", environment);
      const invocationId = parseAwakeableId(id)?.invocationId;
      if (invocationId !== undefined) await checkLargeIntegers(given, "value", { admin, invocationId });
      return reportAwakeable(id, await admin.settleAwakeable(id).resolve(given), out);
    }
    const value = await readJson(args[2], "value", environment);
    const address = promiseAddress(args);
    await checkLargeIntegers(value, "value", { admin, service: address.service });
    const settled = await admin
      .settlePromise(address.service, address.key, address.name, readFlow(options))
      .resolve(value);
    const exitCode = reportSettled(address, settled, { ok: true, value }, out);
    await warnIfNotStarted(admin, address, readFlow(options), out);
    return exitCode;
  },
});
