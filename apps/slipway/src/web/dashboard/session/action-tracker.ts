/**
 * Tracks user actions that are still waiting for the server's response, so that pages can immediately show them as in
 * progress. Repeated clicks send only one request. If an action does not succeed, its outcome is kept until the next attempt.
 */
import { SlipwayError } from "../../api/client.ts";
import { mayApiRequestHaveRun } from "./connection.ts";

/** What the server's current state shows about an action whose response was lost. "unverified": it does not show the outcome. */
export type LostActionOutcome = "succeeded" | "in progress" | "no effect" | "unverified";

export type DashboardActionOutcome =
  | LostActionOutcome
  | "failed"
  | "cancelled"
  | "overtaken"
  | "outdated"
  | "unknown";

export type TrackedAction = {
  /** A label without a final period, such as "Stopping it". */
  readonly label: string;
  /** Undefined while the request is waiting for its response. */
  readonly outcome?: DashboardActionOutcome;
  /** The error, if the action failed. */
  readonly problem?: unknown;
  /** A sentence to show if the action succeeded. */
  readonly note?: string;
};

export type UiActionTrackingOptions = {
  /** Determines the outcome after a lost response. It is called repeatedly, and must not change anything on the server. */
  readonly check?: () => Promise<LostActionOutcome>;
  /** If true, a success is kept too. */
  readonly reportsSuccess?: boolean;
  readonly note?: string;
};

/** Thrown by an action if another change took effect instead. */
export class OvertakenError extends Error {
  override readonly name = "OvertakenError";
}

const CHECK_EVERY_MS = 2_000;
/** How often "no effect" is checked again, because a delayed request can still arrive. */
const RECHECKS = 30;

export class ActionTracker {
  readonly #actions = new Map<string, TrackedAction>();
  readonly #listeners = new Set<() => void>();

  /** Returns the action for `target`. Each target has at most one action at a time. */
  get(target: string): TrackedAction | undefined {
    return this.#actions.get(target);
  }

  /**
   * Runs an action. Resolves with true if the response reports success, and with false otherwise or if another action on the
   * target is in progress.
   */
  async perform(
    target: string,
    label: string,
    work: () => Promise<unknown>,
    { check, reportsSuccess = false, ...note }: UiActionTrackingOptions = {},
  ): Promise<boolean> {
    const other = this.#actions.get(target);
    if (other !== undefined && other.outcome === undefined) return false;
    this.#set(target, { label });
    try {
      await work();
      this.#set(target, reportsSuccess ? { label, ...note, outcome: "succeeded" } : undefined);
      return true;
    } catch (problem) {
      const action = { label, ...note, outcome: toOutcome(problem), problem: problem ?? "Unknown error." };
      this.#set(target, action);
      if (action.outcome === "unknown" && check !== undefined) void this.#findOutcome(target, action, check);
      return false;
    }
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Checks until the outcome is known, or until another action on the target begins. Never repeats the action. */
  async #findOutcome(
    target: string,
    lost: TrackedAction,
    check: () => Promise<LostActionOutcome>,
  ): Promise<void> {
    let action = lost;
    for (let rechecks = 0; rechecks < RECHECKS;) {
      await new Promise((resolve) => setTimeout(resolve, CHECK_EVERY_MS));
      if (this.#actions.get(target) !== action) return;
      const outcome = await check().catch((error: unknown) =>
        error instanceof SlipwayError && error.status < 500 ? "unverified" : "unknown",
      );
      if (this.#actions.get(target) !== action) return;
      action = { ...lost, outcome };
      this.#set(target, action);
      if (outcome === "succeeded" || outcome === "unverified") return;
      if (outcome === "no effect") rechecks += 1;
    }
  }

  #set(target: string, action: TrackedAction | undefined): void {
    if (action === undefined) this.#actions.delete(target);
    else this.#actions.set(target, action);
    for (const listener of this.#listeners) listener();
  }
}

function toOutcome(error: unknown): DashboardActionOutcome {
  if (error instanceof OvertakenError) return "overtaken";
  if (error instanceof SlipwayError && error.code === "cancelled_by_user") return "cancelled";
  if (error instanceof SlipwayError && error.code === "environment_changed") return "outdated";
  return mayApiRequestHaveRun(error) ? "unknown" : "failed";
}
