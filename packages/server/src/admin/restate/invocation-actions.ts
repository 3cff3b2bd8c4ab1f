/** Implements Restate's invocation changes and status codes on top of the actions of Holdfast's admin API. */

import type { Invocation, PausableWork } from "@holdfast/engine";
import { HoldfastError, isCommandType, parseInvocationId, type InvocationAction } from "@holdfast/protocol";

import type { EngineAccess } from "../../runtime/index.ts";
import { runCallAction } from "../operations/actions/invocation-actions.ts";
import type { ActionRequest } from "../operations/invocations/action-request.ts";
import { readJournal, runYielding } from "../operations/journal/cooperative-work.ts";
import type { RestartOptions } from "../operations/restart/perform-restart.ts";
import { messageWithHint, RestateRefusal } from "./restate-errors.ts";

export const RESTATE_ACTIONS = [
  "cancel",
  "kill",
  "purge",
  "purge-journal",
  "pause",
  "resume",
  "restart-as-new",
] as const;
export type RestateInvocationAction = (typeof RESTATE_ACTIONS)[number];

export type RestateActionOptions = {
  /** For resume and restart-as-new: "keep", "latest" or a deployment id. */
  readonly deployment?: string | undefined;
  /** For restart-as-new: the last journal entry to keep. */
  readonly from?: number | undefined;
};

export type RestateActionResult = {
  /** True if the change has only been requested, and takes effect later. */
  readonly isPending: boolean;
  readonly newInvocationId?: string;
  /** The reason that `whyExcluded` returned. */
  readonly skipped?: string | undefined;
};

/** The spellings in Restate's OpenAPI documents up to 1.7, and in clients generated from them. */
const SPELLED_OTHERWISE: ReadonlyMap<string, string> = new Map([
  ["Keep", "keep"],
  ["Latest", "latest"],
]);

/** The Holdfast action that corresponds to each change. */
export const RESTATE_TO_HOLDFAST_ACTIONS: Readonly<Record<RestateInvocationAction, InvocationAction>> = {
  cancel: "cancel",
  kill: "kill",
  purge: "purge",
  "purge-journal": "purge",
  pause: "pause",
  resume: "resume",
  "restart-as-new": "restart",
};

/** Finds an invocation by its full id. Unlike Holdfast's API, this API does not accept a prefix. */
export function invocationById(engine: EngineAccess, id: string): Readonly<Invocation> {
  const invocationId = id.slice(0, 100);
  if (parseInvocationId(id) === undefined) throw new HoldfastError("invocation-id-invalid", { invocationId });
  const row = engine.tables.invocations.get(id);
  if (row === undefined) throw new HoldfastError("invocation-not-found", { invocationId });
  return row;
}

export async function runRestateAction(
  engine: EngineAccess,
  row: Readonly<Invocation>,
  change: RestateInvocationAction,
  options: RestateActionOptions = {},
  whyExcluded?: RestartOptions["whyExcluded"],
): Promise<RestateActionResult> {
  try {
    const { from = 0 } = options;
    const isPrefix = change === "restart-as-new" && from > 0;
    const fromCommand = isPrefix ? await runYielding(engine, () => toCommandIndex(engine, row.id, from)) : 0;
    const request = requestOf(change, options, fromCommand);
    const { outcome, newInvocationId, reason } = await runCallAction(
      engine,
      row,
      request,
      undefined,
      whyExcluded,
    );
    if (change === "restart-as-new" && outcome === "unchanged") return { isPending: false, skipped: reason };
    return {
      isPending: outcome === "requested" || (change === "pause" && outcome === "done"),
      ...(newInvocationId === undefined ? {} : { newInvocationId }),
    };
  } catch (error) {
    throw toRestateError(change, error);
  }
}

function requestOf(
  change: RestateInvocationAction,
  { deployment }: RestateActionOptions,
  fromCommand: number,
): ActionRequest {
  const action = RESTATE_TO_HOLDFAST_ACTIONS[change];
  if (action === "purge") return { action, journalOnly: change === "purge-journal" };
  const on = deployment === undefined ? {} : { deployment: SPELLED_OTHERWISE.get(deployment) ?? deployment };
  if (action === "restart") return { action, fromCommand, ...on };
  return action === "resume" ? { action, ...on } : { action };
}

/**
 * Converts a journal entry index to the index of the last command up to that entry. Restate counts all entries, whereas
 * Holdfast's API counts only commands.
 */
function* toCommandIndex(engine: EngineAccess, id: string, from: number): PausableWork<number> {
  const row = invocationById(engine, id);
  if (row.journalLength === 0) return 0;
  if (from >= row.journalLength) {
    throw new RestateRefusal(
      400,
      `The journal of ${row.id} has no entry ${from}. Its entries are numbered 0 to ${row.journalLength - 1}`,
    );
  }
  const kept = (yield* readJournal(engine.tables, row)).slice(0, from + 1);
  return kept.filter(({ type }) => isCommandType(type)).length - 1;
}

/** Converts errors that have a different status in Restate. */
function toRestateError(change: RestateInvocationAction, error: unknown): unknown {
  if (!(error instanceof HoldfastError)) return error;
  const isIneligible = error.code === "handler-not-found" || error.code === "deployment-id-invalid";
  if (error.code === "invocation-not-started" && change === "pause")
    return new RestateRefusal(409, messageWithHint(error));
  if (isIneligible) return new RestateRefusal(400, messageWithHint(error));
  return error;
}
