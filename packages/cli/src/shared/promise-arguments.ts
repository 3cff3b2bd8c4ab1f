/** Helpers shared by the commands for durable promises. */

import type { AdminClient, PromisePeek } from "@holdfast/client";
import {
  errorCatalogue,
  isSameJson,
  isFarFutureTime,
  parseAwakeableId,
  escapeLine,
  type FlowControl,
  type PromiseInfo,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import { type ArgumentSpec, connectFlags, type CliOptionSpecs, stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import type { CliCell } from "../output/table.ts";
import { OBJECT_ADDRESS_HELP, parseObjectAddress, type ObjectAddress } from "./object-address.ts";

export const promiseArgumentSpecs: readonly ArgumentSpec[] = [
  { name: "workflow", help: OBJECT_ADDRESS_HELP },
  { name: "promise", help: "the name of the promise" },
];

/**
 * Returns the argument specs for commands that accept either a promise or an awakeable. For an awakeable, the arguments are
 * just its id and the value.
 */
export function settlePromiseArgumentSpecs(value: ArgumentSpec): readonly ArgumentSpec[] {
  return [
    { name: "workflow", help: `${OBJECT_ADDRESS_HELP}; or an awakeable ID (sign_1…)` },
    { name: "promise", help: "the name of the promise; omit it for an awakeable", optional: true },
    { ...value, optional: true },
  ];
}

/** If the first argument is an awakeable id, returns that id and the argument after it. */
export function readAwakeableArgs(
  args: readonly string[],
): { readonly id: string; readonly text: string | undefined } | undefined {
  const [id = "", text, ...rest] = args;
  if (parseAwakeableId(id) === undefined) return undefined;
  if (rest.length === 0) return { id, text };
  throw usageError("An awakeable has no name: specify its ID, followed by the value");
}

export function reportAwakeableSettled(id: string, isFirst: boolean, out: CliOutput): ExitCode {
  if (!isFirst) {
    throw new CliError(
      "promise-already-completed",
      `${id} is already settled, or its invocation has completed`,
      {
        exitCode: ExitCode.conflict,
        hint: "An awakeable can be settled only once.",
      },
    );
  }
  out.result({ settled: "now", awakeable: id }, () => out.print("settled"));
  return ExitCode.ok;
}

export const promiseCliOptions = {
  scope: stringFlag("SCOPE", "scope that the workflow was started in"),
  ...connectFlags,
} as const satisfies CliOptionSpecs;

export type PromiseAddress = ObjectAddress & { readonly name: string };

type Peek = PromisePeek<unknown>;

export function parsePromiseAddress(args: readonly string[]): PromiseAddress {
  if (args[1] === undefined) throw usageError("A promise name is required");
  return { ...parseObjectAddress(args[0] ?? ""), name: args[1] ?? "" };
}

export function promiseStatusCell(status: PromiseInfo["status"]): CliCell {
  const style = { pending: "yellow", resolved: "green", rejected: "red" } as const;
  return { text: status, style: style[status] };
}

/**
 * Settles a promise and reports the result. Throws an error with the conflict exit code if the promise already had a
 * different outcome.
 */
export async function settlePromise(
  admin: AdminClient,
  { service, key, name }: PromiseAddress,
  flow: FlowControl,
  requested: Exclude<Peek, { reason: "pending" }>,
  out: CliOutput,
): Promise<ExitCode> {
  const promise = admin.settlePromise(service, key, name, flow);
  const { first, outcome } = await (requested.ok
    ? promise.resolve(requested.value)
    : promise.reject(requested.message));
  const present = toJson(outcome);
  if (!first && !isSameJson(present, toJson(requested))) {
    const message = `Promise "${name}" of "${service}/${key}" is already ${outcomeText(outcome)}`;
    throw new CliError("promise-already-completed", message, {
      exitCode: ExitCode.conflict,
      hint: errorCatalogue["promise-already-completed"].hint,
      details: { existing: present },
    });
  }
  const text = first ? outcomeText(outcome) : `already ${outcomeText(outcome)}`;
  out.result({ settled: first ? "now" : "already", ...present }, () => out.print(escapeLine(text)));
  await warnIfNoWorkflowRun(admin, { service, key, name }, flow, out);
  return ExitCode.ok;
}

/** Warns if a settled promise belongs to a workflow that has not been started, because the key may be mistyped. */
export async function warnIfNoWorkflowRun(
  admin: Pick<AdminClient, "promise">,
  { service, key, name }: PromiseAddress,
  flow: FlowControl,
  out: CliOutput,
): Promise<void> {
  if (out.isJson) return;
  // The promise is already settled, so a failed lookup must not fail the command.
  const promise = await admin.promise(service, key, name, flow).catch(() => undefined);
  if (promise?.unclaimedUntil === undefined) return;
  const outcome = promise.status === "rejected" ? "rejection" : "value";
  const deadline = isFarFutureTime(promise.unclaimedUntil) ? "" : ` before ${promise.unclaimedUntil}`;
  out.warnings([
    escapeLine(`Workflow "${service}" has not been started for key "${key}". `) +
      `The ${outcome} applies only if the workflow starts${deadline}.`,
  ]);
}

/** Returns the state of a promise as JSON, with values in their stored form. */
function toJson(outcome: Peek): object {
  if (outcome.ok) return { status: "resolved", value: outcome.value ?? null };
  if (outcome.reason === "pending") return { status: "pending" };
  return { status: "rejected", failure: { code: outcome.code, message: outcome.message } };
}

function outcomeText(outcome: Peek): string {
  if (outcome.ok) return `resolved with ${JSON.stringify(outcome.value ?? null)}`;
  return outcome.reason === "pending" ? "pending" : `rejected with ${outcome.code}: ${outcome.message}`;
}
