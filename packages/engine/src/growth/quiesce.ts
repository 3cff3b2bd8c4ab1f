/**
 * Brings the old partitions to a state that can be divided: no message is in an outbox, and no cancellation or delivery is
 * half done. The changes stay in memory, so the old data remains usable.
 */

import { must } from "../assert.ts";
import { checkLinkInvariants, readPartitionLinks } from "../check/check-partition-links.ts";
import { decodePartitionMessage } from "../codec/partition-message-codec.ts";
import type { Effect } from "../effect.ts";
import type { RecordBody } from "../log-record.ts";
import type { PartitionLayout } from "../partition-placement.ts";
import type { TimerRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { workBudgetPerRecord } from "../rules/core/work-budget.ts";
import { runReservationId } from "../rules/journal/durable-promises.ts";
import { closeStepOutput } from "../rules/streams/streams.ts";
import { defaultApplySettings } from "../settings.ts";
import { StateMachine } from "../state-machine.ts";
import type { Tables } from "../tables/tables.ts";
import { GrowthError } from "./growth-error.ts";

/** The kinds of sliced work that growth runs to completion. The limit queues and the backlog are rebuilt instead. */
const FINISHED: ReadonlySet<TimerRow["kind"]> = new Set([
  "tasks",
  "deadlock",
  "list",
  "event-waiters",
  "event-starts",
  "event-cancels",
]);
export const REPARTITION_RETRY_HINT =
  "Start the server, let it run for a minute, stop it, and repeat the command.";

/** Changes the tables like a record, but without one. Returns the effects. */
export function editTablesUnlogged(tables: Tables, run: (context: ApplyContext) => void): Effect[] {
  const budget = workBudgetPerRecord(tables.settings);
  const context: ApplyContext = {
    tables,
    watcher: undefined,
    at: tables.meta.now,
    effects: [],
    budget,
    backlogged: 0,
    dequeued: "",
  };
  tables.begin();
  run(context);
  tables.end();
  return context.effects;
}

export function drainPartitionsOffline(all: readonly Tables[], layout: PartitionLayout): void {
  const [problem] = checkLinkInvariants(layout, new Map(all.map(readPartitionLinks).entries()));
  if (problem !== undefined) throw new GrowthError(problem, "Restore a backup of all partitions.");
  if (all.some(({ restarts }) => restarts.ids.length > 0))
    throw new GrowthError("A restart is still copying a journal", REPARTITION_RETRY_HINT);
  const partitions = all.map((tables) => new Quiescer(tables));
  for (let isBusy = true; isBusy;) {
    for (const partition of partitions) partition.finishSlices();
    isBusy = false;
    // Partition 0 sends first, so every receiver has the configuration of the other senders.
    for (const [from, sender] of all.entries())
      for (const to of sender.partitions.others)
        if (must(partitions[to], "partition").receive(from, sender, to)) isBusy = true;
    if (!isBusy) isBusy = partitions.filter((partition) => partition.closeExecutions()).length > 0;
  }
  // The new outboxes are empty, so no acknowledgement would tell the partitions to accept events again.
  for (const { events } of all) if (events.log.isBusy === true) events.editLog().isBusy = false;
}

class Quiescer {
  readonly #tables: Tables;
  readonly #partition: StateMachine;
  readonly #slices: Set<string>;

  constructor(tables: Tables) {
    this.#tables = tables;
    this.#partition = new StateMachine(tables);
    const settings = { ...defaultApplySettings, ...tables.settings, edition: defaultApplySettings.edition };
    this.#apply({ kind: "engine-started", epoch: tables.meta.epoch, settings });
    const keys: string[] = [];
    for (const [key, { kind }] of tables.timers.all()) if (FINISHED.has(kind)) keys.push(key);
    // A server would fire the timers in the order of their keys. The order of `all` depends on the last checkpoint.
    this.#slices = new Set(keys.toSorted());
  }

  finishSlices(): void {
    for (const key of this.#slices) {
      this.#slices.delete(key);
      this.#apply({ kind: "timers-fired", keys: [key] });
    }
  }

  /** Returns false if there was no message to apply. */
  receive(from: number, sender: Tables, to: number): boolean {
    const { received } = this.#tables.partitions.link(from);
    const { tail } = sender.partitions.link(to);
    for (let first = received + 1; first < tail; first++) {
      const bytes = sender.partitions.message(to, first);
      const decoded = decodePartitionMessage(bytes);
      const starts = decoded.kind === "emit" ? decoded.starts : decoded.kind === "invoke" ? [decoded] : [];
      // Only a server has the secret from which the reserved ID is derived.
      if (
        starts.some(
          ({ target }) => target.kind === "run" && runReservationId(this.#tables, target) !== undefined,
        )
      )
        throw new GrowthError(`A workflow is still being sent to partition ${to}`, REPARTITION_RETRY_HINT);
      this.#apply({ kind: "receive", from, first, messages: [{ bytes, decoded }], acknowledged: 0 });
    }
    return received + 1 < tail;
  }

  /** Withdraws the stream output of the steps that were running. Returns true if that caused a message. */
  closeExecutions(): boolean {
    const tables = this.#tables;
    let hasSent = false;
    for (const [, row] of tables.invocations.all())
      if (row.status === "running" && row.extras?.streams !== undefined) {
        const effects = editTablesUnlogged(tables, (context) => closeStepOutput(context, row, "withdrawn"));
        hasSent ||= effects.some(({ kind }) => kind === "send-messages");
      }
    return hasSent;
  }

  #apply(body: RecordBody): void {
    const { timers, meta } = this.#tables;
    for (const effect of this.#partition.apply({ at: meta.now, body }).effects) {
      const timer = effect.kind === "set-timer" ? timers.get(effect.key) : undefined;
      if (effect.kind === "set-timer" && timer !== undefined && FINISHED.has(timer.kind))
        this.#slices.add(effect.key);
    }
  }
}
