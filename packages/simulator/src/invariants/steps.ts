/**
 * Checks steps and their external effects: INV-4, INV-5 and EXT-1. In this file, a step's key is "<invocation>:<completion
 * id>". `step-keys.ts` checks the idempotency key that a step's function passes to external systems.
 *
 * - INV-4: A recorded result is never recomputed, and each attempt receives the journal as it was recorded.
 * - INV-5: Every recorded step result comes from an execution of that step.
 */

import type { JournalEntry } from "@holdfast/engine";
import { MessageType, stepRole } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { isSameEntry, messageOf, notificationNames, notificationOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

/** The completions in one invocation's journal. */
type Completions = {
  readonly account: InvocationHistory;
  readonly places: Map<number, number>;
  read: number;
};

export class StepMonitor implements Monitor {
  readonly ids = ["INV-4", "INV-5", "EXT-1"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #completions = new Map<string, Completions>();
  /** The number of journal entries that each attempt started with, by invocation and attempt. */
  readonly #known = new Map<string, Map<number, number>>();
  /** The keys of the steps whose results come from the SDK itself: clock reads, and steps that a restart keeps. */
  readonly #ownSteps = new Set<string>();
  /** The owner of each key: invocation and step name. */
  readonly #owners = new Map<string, string>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ appended, created }: AppliedRecord): void {
    for (const account of created) this.#reset(account);
    for (const { account } of appended) this.#readCompletions(account);
  }

  #readCompletions(account: InvocationHistory): Completions {
    let known = this.#completions.get(account.id);
    // A new invocation that reuses the id of a removed one starts with no completions.
    if (known === undefined || known.account !== account) {
      known = { account, places: new Map(), read: 0 };
      this.#completions.set(account.id, known);
    }
    for (; known.read < account.entries.length; known.read++) this.#readEntry(known, known.read);
    return known;
  }

  #readEntry({ account, places }: Completions, index: number): void {
    const entry = account.entries[index];
    if (entry?.type === MessageType.Run) this.#recordOwnStep(account, entry);
    const notification = entry === undefined ? undefined : notificationOf(entry);
    if (entry === undefined || notification === undefined || notification.type === MessageType.Signal) return;
    const { completionId, result } = notification;
    this.#checker.holds(
      "INV-4",
      !places.has(completionId),
      () =>
        `${account.id} has completion ${completionId} twice, at entries ${places.get(completionId)} and ${index}`,
    );
    places.set(completionId, index);
    // Entries of attempt 0 were copied from another invocation's journal. An operator may also supply the result of any
    // step.
    if (notification.type !== MessageType.RunCompletion || entry.attempt === 0 || entry.cause === "admin")
      return;
    if (result.kind === "failure" || this.#ownSteps.has(`${account.id}:${completionId}`)) return;
    this.#checker.holds(
      "INV-5",
      this.#owners.has(`${account.id}:${completionId}`) || hadNothingToUndo(account, completionId),
      () => `${account.id} has a result for step ${completionId}, which was never executed`,
    );
  }

  #recordOwnStep({ id }: InvocationHistory, entry: JournalEntry): void {
    const command = messageOf(entry);
    if (command.type === MessageType.Run && (stepRole(command) === "clock" || command.isKept === true))
      this.#ownSteps.add(`${id}:${command.completionId}`);
  }

  /** Clears the state for an id. Ids derived from an idempotency key are reused once retention has removed their invocation. */
  #reset({ id }: InvocationHistory): void {
    this.#known.delete(id);
    for (const keys of [this.#owners, this.#ownSteps]) {
      for (const key of keys.keys()) if (key.startsWith(`${id}:`)) keys.delete(key);
    }
  }

  observe(event: WorldEvent): void {
    switch (event.kind) {
      case "attempt-started":
        this.#checkJournal(event);
        return;
      case "step-began":
        this.#begin(event);
        return;
      default:
    }
  }

  /** Checks that the handler receives exactly the recorded journal. */
  #checkJournal({ invocation, attempt, knownEntries, journal }: EventOf<"attempt-started">): void {
    const attempts = this.#known.get(invocation) ?? new Map<number, number>();
    this.#known.set(invocation, attempts.set(attempt, knownEntries));
    const account = this.#durable.account(invocation);
    if (account === undefined) return;
    const recorded = account.entries.slice(0, knownEntries);
    const differsAt = recorded.findIndex((entry, index) => {
      const sent = journal[index];
      return sent === undefined || !isSameEntry(entry, sent);
    });
    this.#checker.holds(
      "INV-4",
      differsAt < 0 && journal.length === knownEntries,
      () =>
        `attempt ${attempt} of ${invocation} received ${journal.length} of ${knownEntries} entries, which differ from the recorded journal at index ${differsAt}: ${notificationNames(journal).join(", ")} instead of ${notificationNames(recorded).join(", ")}`,
    );
  }

  #begin({ invocation, attempt, name, key }: EventOf<"step-began">): void {
    const owner = `${invocation} ${JSON.stringify(name)}`;
    const known = this.#owners.get(key);
    this.#checker.holds(
      "EXT-1",
      known === undefined || known === owner,
      () => `the key ${key} was assigned to both step ${known} and step ${owner}`,
    );
    this.#owners.set(key, owner);
    this.#checkNotRecorded(invocation, attempt, key);
  }

  #checkNotRecorded(invocation: string, attempt: number, key: string): void {
    const account = this.#durable.account(invocation);
    const known = this.#known.get(invocation)?.get(attempt);
    if (account === undefined || known === undefined) return;
    const completionId = Number(key.slice(key.lastIndexOf(":") + 1));
    const index = this.#readCompletions(account).places.get(completionId);
    this.#checker.holds(
      "INV-4",
      index === undefined || index >= known,
      () =>
        `attempt ${attempt} of ${invocation} executed step ${completionId}, although its result is entry ${index} of the ${known} entries that the attempt started with`,
    );
  }

  /**
   * Checks that, for each step name, an invocation used no more distinct step keys than its journal has steps with that
   * name.
   */
  atRest(): void {
    const keys = new Map<string, number>();
    for (const owner of this.#owners.values()) keys.set(owner, (keys.get(owner) ?? 0) + 1);
    for (const account of this.#durable.accounts()) {
      // A killed invocation may have executed a step whose command was never recorded.
      if (account.outcome?.result.kind !== "value") continue;
      const steps = new Map<string, number>();
      for (const entry of account.entries) {
        const message = entry.type === MessageType.Run ? messageOf(entry) : undefined;
        if (message?.type !== MessageType.Run) continue;
        steps.set(message.name ?? "", (steps.get(message.name ?? "") ?? 0) + 1);
      }
      for (const [name, count] of steps) {
        const used = keys.get(`${account.id} ${JSON.stringify(name)}`) ?? 0;
        this.#checker.holds(
          "EXT-1",
          used <= count,
          () =>
            `step ${JSON.stringify(name)} of ${account.id} is recorded ${count} times but used ${used} keys`,
        );
      }
    }
  }
}

/**
 * Returns true if `completionId` belongs to the undo of a step that failed. The step's failure can arrive after the undo has
 * started. In that case there is nothing to undo, and the undo function is not called.
 */
function hadNothingToUndo({ entries }: InvocationHistory, completionId: number): boolean {
  const names = new Map<number, string>();
  const failed = new Set<number>();
  for (const entry of entries) {
    const message = messageOf(entry);
    if (message.type === MessageType.Run) names.set(message.completionId, message.name ?? "");
    if (message.type === MessageType.RunCompletion && message.result.kind === "failure")
      failed.add(message.completionId);
  }
  return [...failed].some((step) => names.get(completionId) === `undo ${names.get(step)}`);
}
