/**
 * Prevents a restart from committing a transaction twice. Other steps run again with their old keys, but a transaction has
 * no key. The database identifies it by a ticket, which is deleted once the engine has the result.
 */
import { MessageType, TICKET_PREFIX } from "@holdfast/protocol";

import { hasSucceeded, nameOf, UnsafeRestart, type Step } from "./history.ts";

/** Maps each transaction step to the step that issued its ticket. */
export function transactionsIn(steps: readonly Step[]): ReadonlyMap<Step, Step> {
  const found = new Map<Step, Step>();
  const unused = new Map<string, Step[]>();
  for (const step of steps) {
    if (step.command.type !== MessageType.Run) continue;
    const { name = "" } = step.command;
    // Concurrent transactions with the same name continue in the order in which they receive their tickets.
    const ticket = unused.get(TICKET_PREFIX + name)?.shift();
    if (ticket !== undefined) found.set(step, ticket);
    else if (name.startsWith(TICKET_PREFIX) && hasSucceeded(step)) {
      const tickets = unused.get(name) ?? [];
      unused.set(name, tickets);
      tickets.splice(tickets.findLastIndex(({ doneAt }) => doneAt <= step.doneAt) + 1, 0, step);
    }
  }
  return found;
}

/**
 * Throws if the restart could commit a transaction twice. `repeated` lists the steps that run again although they were not
 * undone. `before` is the index of the first command that the restart does not keep.
 */
export function refuseSecondCommit(work: readonly Step[], repeated: readonly Step[], before: number): void {
  const transactions = transactionsIn(work);
  for (const step of repeated) {
    const ticket = transactions.get(step);
    if (ticket === undefined) continue;
    const isUnknown = step.doneAt === Infinity || step.failure?.mayHaveHappened === true;
    // A transaction that keeps its old ticket can determine its earlier outcome.
    if (hasSucceeded(step) || (isUnknown && ticket.index >= before))
      throw new UnsafeRestart(`the transaction of ${nameOf(step)} could be committed a second time`);
  }
}
