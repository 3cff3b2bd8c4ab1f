import { parseAwakeableId } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { readFlowControl } from "../../handler-calls/call-options.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { JSON_HELP, readJson } from "../../shared/json-input.ts";
import { checkLargeIntegers } from "../../shared/large-numbers.ts";
import {
  readAwakeableArgs,
  parsePromiseAddress,
  promiseOptions,
  reportAwakeable,
  reportSettled,
  settleArgs,
  warnIfNotStarted,
} from "../../shared/promise-address.ts";

export const resolve: Command = defineCommand({
  description:
    "A promise can be completed only once. If it already has a different outcome, the exit code is 4.",
  args: settleArgs({ name: "value", help: JSON_HELP }),
  options: { ...promiseOptions, ...changeOptions },
  examples: [
    {
      line: `holdfast promises resolve deploy/shop@42 approval '{"ok":true}'`,
      help: "resolve a workflow's promise",
    },
    { line: `holdfast promises resolve sign_1bcDe… '"paid"'`, help: "resolve an awakeable" },
  ],
  async run({ args, options, out, environment }) {
    const { admin } = connectClient(options, environment);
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
    const settled = await admin
      .settlePromise(address.service, address.key, address.name, readFlowControl(options))
      .resolve(value);
    const exitCode = reportSettled(address, settled, { ok: true, value }, out);
    await warnIfNotStarted(admin, address, readFlowControl(options), out);
    return exitCode;
  },
});
