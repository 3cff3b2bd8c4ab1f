/** The arguments and options that `call` and `send` share. */
import type { Client } from "@holdfast/client";
import {
  pickFlowControl,
  flowControlProblem,
  type FlowControl,
  warnOfWorkflowReplace,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  type ArgumentSpec,
  type CommandContext,
  type OptionSpecs,
  stringOption,
  listOption,
} from "../command.ts";
import { JSON_INPUT_HELP, readInputBytes, readJson } from "../shared/json-input.ts";
import { readHeaders } from "../shared/option-parsers.ts";
import { queueOptions, toQueueOptions } from "../shared/queue-options.ts";
import { checkLargeIntegers } from "../shared/unsafe-integer-check.ts";
import { parseCallTarget, TARGET_HELP } from "./call-target.ts";

export const callArgs: readonly ArgumentSpec[] = [
  { name: "target", help: TARGET_HELP },
  { name: "input", help: JSON_INPUT_HELP, optional: true },
];

export function callOptions(verb: "call" | "send") {
  const help = `${verb}s with the same key share one invocation, so a ${verb} is safe to retry`;
  return {
    key: stringOption("KEY", "key of the object or workflow, if the target does not include it"),
    "idempotency-key": { type: "string", value: "KEY", help },
    header: listOption("NAME:VALUE", "add a request header"),
    raw: { type: "boolean", help: "send the input's bytes unchanged instead of parsing it as JSON" },
    scope: stringOption("SCOPE", "scope of the call, e.g. a tenant"),
    "limit-key": stringOption("KEY", "limit key within the scope: a or a/b"),
    ...queueOptions,
    "cancel-after": stringOption("DURATION", "cancel the invocation this long after it was due"),
    group: stringOption("NAME", "group name for debounce and singleton, which apply only within a group"),
  } as const satisfies OptionSpecs;
}

/** Parses the target, input and options of a call. `provided` holds the options for the client's `call` or `send`. */
export async function parseCallArgs(
  { args, options, environment, out }: CommandContext<ReturnType<typeof callOptions>>,
  { admin }: Client,
) {
  const isRaw = options.raw === true;
  const named = parseCallTarget(args[0] ?? "", options.key);
  const target = { ...named, ref: { ...named.ref, isRaw } };
  const input = await (isRaw ? readInputBytes : readJson)(args[1], "input", environment);
  const idempotencyKey = options["idempotency-key"];
  const provided = {
    headers: readHeaders(options.header),
    ...readFlowControl(options),
    ...toQueueOptions(options),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
  };
  const hint =
    "If the handler is not written in JavaScript, add --raw --header content-type:application/json.";
  if (!isRaw) await checkLargeIntegers(input, "input", { admin, service: target.ref.service, hint });
  if (provided.singleton === "replace" && target.keyArgs.length > 0) {
    // The call itself does not need the admin API, and the server logs the same warning.
    const { service, handler } = target.ref;
    const known = await admin.services.get(service).catch(() => undefined);
    const kind = known?.handlers.find(({ name }) => name === handler)?.kind ?? "";
    warnOfWorkflowReplace({ service, kind }, provided, (message) => out.note(message));
  }
  return { target, input, provided };
}

export function readFlowControl(options: {
  readonly scope?: string | undefined;
  readonly "limit-key"?: string | undefined;
}): FlowControl {
  const flow = pickFlowControl({ scope: options.scope, limitKey: options["limit-key"] });
  const problem = flowControlProblem(flow);
  if (problem === undefined) return flow;
  throw usageError(problem, { hint: "For example: --scope acme --limit-key builds" });
}
