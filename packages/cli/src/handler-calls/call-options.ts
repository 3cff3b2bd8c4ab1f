/** The arguments and options that `call` and `send` share. */
import type { Client } from "@holdfast/client";
import {
  pickFlowControl,
  scopeLimitKeyProblem,
  type FlowControl,
  warnOfWorkflowSingleton,
} from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import {
  type ArgumentSpec,
  type CliCommandContext,
  type CliOptionSpecs,
  stringFlag,
  listOption,
} from "../command.ts";
import { JSON_INPUT_HELP, readArgumentBytes, readJsonArg } from "../shared/json-input.ts";
import { parseHeaderFlags } from "../shared/option-parsers.ts";
import { queueOptionSpecs, toQueueOptions } from "../shared/queue-options.ts";
import { rejectUnsafeInts } from "../shared/unsafe-integer-check.ts";
import { parseCallTarget, CALL_TARGET_HELP } from "./call-target.ts";

export const callArgumentSpecs: readonly ArgumentSpec[] = [
  { name: "target", help: CALL_TARGET_HELP },
  { name: "input", help: JSON_INPUT_HELP, optional: true },
];

export function callOptionSpecs(verb: "call" | "send") {
  const help = `${verb}s with the same key share one invocation, so a ${verb} is safe to retry`;
  return {
    key: stringFlag("KEY", "key of the object or workflow, if the target does not include it"),
    "idempotency-key": { type: "string", value: "KEY", help },
    header: listOption("NAME:VALUE", "add a request header"),
    raw: { type: "boolean", help: "send the input's bytes unchanged instead of parsing it as JSON" },
    scope: stringFlag("SCOPE", "scope of the call, e.g. a tenant"),
    "limit-key": stringFlag("KEY", "limit key within the scope: a or a/b"),
    ...queueOptionSpecs,
    "cancel-after": stringFlag("DURATION", "cancel the invocation this long after it was due"),
    group: stringFlag("NAME", "group name for debounce and singleton, which apply only within a group"),
  } as const satisfies CliOptionSpecs;
}

/** Parses the target, input and options of a call. `provided` holds the options for the client's `call` or `send`. */
export async function parseCallArgs(
  { args, options, environment, out }: CliCommandContext<ReturnType<typeof callOptionSpecs>>,
  { admin }: Client,
) {
  const isRaw = options.raw === true;
  const named = parseCallTarget(args[0] ?? "", options.key);
  const target = { ...named, ref: { ...named.ref, isRaw } };
  const input = await (isRaw ? readArgumentBytes : readJsonArg)(args[1], "input", environment);
  const idempotencyKey = options["idempotency-key"];
  const provided = {
    headers: parseHeaderFlags(options.header),
    ...parseFlowControlOptions(options),
    ...toQueueOptions(options),
    ...(idempotencyKey === undefined ? {} : { idempotencyKey }),
  };
  const hint =
    "If the handler is not written in JavaScript, add --raw --header content-type:application/json.";
  if (!isRaw)
    await rejectUnsafeInts(input, "input", {
      admin,
      service: target.ref.service,
      handler: target.ref.handler,
      hint,
    });
  if (provided.singleton === "replace" && target.keyArgs.length > 0) {
    // The call itself does not need the admin API, and the server logs the same warning.
    const { service, handler } = target.ref;
    const known = await admin.services.get(service).catch(() => undefined);
    const kind = known?.handlers.find(({ name }) => name === handler)?.kind ?? "";
    warnOfWorkflowSingleton({ service, kind }, provided, (message) => out.note(message));
  }
  return { target, input, provided };
}

export function parseFlowControlOptions(options: {
  readonly scope?: string | undefined;
  readonly "limit-key"?: string | undefined;
}): FlowControl {
  const flow = pickFlowControl({ scope: options.scope, limitKey: options["limit-key"] });
  const problem = scopeLimitKeyProblem(flow);
  if (problem === undefined) return flow;
  throw usageError(problem, { hint: "For example: --scope acme --limit-key builds" });
}
