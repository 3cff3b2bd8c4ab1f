/**
 * Plans restarts whose callees belong to other partitions. The plan reads copies of those callees. Each failed one is
 * restarted by its own partition before the caller is, and the caller's restart then waits for it.
 */
import { rejectIfRepliesPending, type Invocation, type PausableWork } from "@holdfast/engine";
import { HoldfastError, type RestartChoices } from "@holdfast/protocol";

import { rejectionToError } from "../../../ingress/index.ts";
import { RemoteTableOverlay, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import { runYielding } from "../journal/cooperative-work.ts";
import type { RestartAnswers, RestartReview } from "./operator-choices.ts";
import type { RestartEngineAccess } from "./restart-records.ts";
import { CALL_DEPTH_MAX } from "./step-decisions.ts";

const COPIED_BYTES_MAX = 256 * 2 ** 20;
/** How long a plan waits for the replies to a completed invocation's calls, and how often it checks for them, in ms. */
const [CONFIRMED_MS, POLL_MS] = [10_000, 50];
/** The number of callees that are restarted concurrently, and how long each can take, in ms. */
const [CONCURRENT_CALLEES, CALLEE_MS] = [32, 120_000];

/** Like `runYielding`, but runs the computation again with copies of the remote invocations that it has looked up. */
export function planWithRemoteCallees<Result>(
  engine: EngineAccess,
  start: (planner: RestartEngineAccess) => PausableWork<Result>,
): Result | Promise<Result> {
  const { partitions } = engine.tables;
  if (partitions.placement === undefined) return runYielding(engine, () => start(engine));
  const unconfirmed = new Map<string, Readonly<Invocation>>();
  const copies = new RemoteTableOverlay(engine, (row) => {
    if (rejectIfRepliesPending(row) !== undefined) unconfirmed.set(row.id, row);
  });
  const planner: RestartEngineAccess = {
    tables: copies.tables,
    invocationIdFor: (address) => engine.invocationIdFor(address),
    isRemote: (id) => partitions.remoteOwnerOf(id) !== undefined,
  };
  /** Neither a result nor an error counts if it is based on incomplete rows. */
  function* attempt(): PausableWork<readonly [Result] | undefined> {
    copies.missing.clear();
    unconfirmed.clear();
    const isComplete = (): boolean => copies.missing.size + unconfirmed.size === 0;
    try {
      const result = yield* start(planner);
      return isComplete() ? [result] : undefined;
    } catch (error) {
      if (isComplete()) throw error;
      return undefined;
    }
  }
  const first = runYielding(engine, attempt);
  if (first !== undefined && !(first instanceof Promise)) return first[0];
  const rest = async (): Promise<Result> => {
    const until = engine.now() + CONFIRMED_MS;
    for (let done = await first; ; done = await runYielding(engine, attempt)) {
      if (done !== undefined) return done[0];
      const [row] = unconfirmed.values();
      const rejection = row && rejectIfRepliesPending(row);
      if (rejection !== undefined && engine.now() > until)
        throw rejectionToError({ ok: false, ...rejection });
      if (rejection !== undefined) await engine.delay(POLL_MS);
      await copies.load([...copies.missing, ...unconfirmed.keys()], "journals", COPIED_BYTES_MAX);
      if (copies.bytes > COPIED_BYTES_MAX)
        throw unsafe(
          `The restart would have to read more than ${COPIED_BYTES_MAX / 2 ** 20} MiB from other partitions`,
          "Purge the journals of the callees that have succeeded, and then retry.",
        );
    }
  };
  return rest();
}

export type CalleeRestartRequest = {
  readonly id: string;
  readonly fromCommand: "failed" | "all-failed";
  readonly choices?: RestartChoices;
  /** The invocations whose restarts are waiting for this one. */
  readonly callers: readonly string[];
  /** If true, only checks that the restart would be accepted. */
  readonly isCheck: boolean;
  /** If true, a check returns its open questions instead of throwing. Older servers neither set nor read this field. */
  readonly wantsReview?: boolean;
  /** The ID of the request's `RestartReplays`. */
  readonly replaysId?: string;
};

/** A check returns a review, or else the names in `choices` that match nothing. */
export const RESTART_CALLEE_RPC: Rpc<CalleeRestartRequest, RestartReview | readonly string[] | undefined> = {
  name: "restart-callee",
};

/**
 * Repeating this is safe, because a restart from the failed step does nothing if an earlier one is in flight or has succeeded.
 * A check adds the callees' rows, questions and matched names to `choices`.
 */
export async function restartCallees(
  engine: EngineAccess,
  ids: readonly string[],
  request: Omit<CalleeRestartRequest, "id">,
  choices?: RestartAnswers,
): Promise<void> {
  const { callers, isCheck } = request;
  const restart = async (id: string): Promise<void> => {
    if (callers.length > CALL_DEPTH_MAX || callers.includes(id))
      throw unsafe(
        `The failed calls form a cycle, or are nested more than ${CALL_DEPTH_MAX} levels deep`,
        "Use --from with a command index.",
      );
    const owner = engine.tables.partitions.remoteOwnerOf(id) ?? 0;
    try {
      const checked = await engine.partitions?.call(
        owner,
        RESTART_CALLEE_RPC,
        { ...request, id, wantsReview: true },
        { timeoutMs: CALLEE_MS },
      );
      if (choices === undefined || checked === undefined) return;
      if ("table" in checked) choices.addCallee(checked);
      const numbers = [...choices.unused].filter((name) => typeof name === "number");
      choices.retainUnused([...numbers, ...("table" in checked ? checked.unused : checked)]);
    } catch (error) {
      if (!(error instanceof HoldfastError) || callers.length > 1) throw error;
      const message = `${callers[0]} was not restarted, because its callee ${id} could not be: ${error.message}`;
      const hint = isCheck
        ? error.hint
        : "Other callees may have been restarted. Repeat the request to resume.";
      throw new HoldfastError(error.code, error.details, { message, hint });
    }
  };
  for (let at = 0; at < ids.length; at += CONCURRENT_CALLEES)
    await Promise.all(ids.slice(at, at + CONCURRENT_CALLEES).map(restart));
}

function unsafe(message: string, hint: string): HoldfastError {
  return new HoldfastError("restart-unsafe", {}, { message, hint });
}
