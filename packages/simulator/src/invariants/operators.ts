/**
 * Checks restarts by operators.
 *
 * - OPS-1: A callee is not restarted together with its caller if the restarted caller will call it again. Workflows are
 *   exempt, because the caller attaches to the newest run.
 * - OPS-2: A restart from the failed step keeps neither the failure that ended the run nor a step that was undone.
 * - OPS-4: A bulk restart skips invocations that were cancelled or killed.
 */

import type { JournalEntry, RestartRecord } from "@holdfast/engine";
import { isCommandType, MessageType, type BulkProgress, type Failure } from "@holdfast/protocol";

import type { DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { WorldEvent } from "./world-event.ts";

export class OperatorMonitor implements Monitor {
  readonly ids = ["OPS-1", "OPS-2", "OPS-4"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** The client operations that request a bulk action or its progress. */
  readonly #asked = new Set<number>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  /**
   * Checks restarts from the failed step. Simulated operators never specify a command index, so any restart that keeps
   * commands and supplies no result is a restart from the failed step.
   */
  follow({ record: { body }, outcome }: AppliedRecord): void {
    if (body.kind !== "restart-slice" || !outcome.ok) return;
    for (const { record, sliced } of body.restarts) if (sliced === undefined) this.#checkRestart(record);
  }

  #checkRestart(body: RestartRecord): void {
    if (body.fromCommand === 0 || body.result !== undefined) return;
    const account = this.#durable.account(body.id);
    const ended = account?.outcome?.result;
    if (account === undefined || ended?.kind !== "failure") return;
    const steps = stepsOf(account.entries);
    const kept = stepsOf(this.#durable.account(body.newId)?.entries ?? []);
    const last = steps.findLastIndex(({ name }) => !name.startsWith("undo "));
    this.#checker.holds(
      "OPS-2",
      kept[last]?.failure?.message !== ended.failure.message,
      () => `${body.newId} keeps the failure of ${steps[last]?.name} that ended ${body.id}`,
    );
    const undos = steps
      .slice(kept.length)
      .filter(({ name, hasSucceeded }) => name.startsWith("undo ") && hasSucceeded);
    for (const { name } of undos) {
      const isOf = (each: RunStep): boolean => `undo ${each.name}` === name && each.hasSucceeded;
      const undone = undos.filter((each) => each.name === name).length;
      this.#checker.holds(
        "OPS-2",
        kept.filter(isOf).length <= Math.max(0, steps.filter(isOf).length - undone),
        () => `${body.newId} keeps a step result that ${body.id} undid with "${name}"`,
      );
    }
  }

  observe(event: WorldEvent): void {
    if (event.kind === "client-sent" && event.verb === "bulk") this.#asked.add(event.operation);
    if (event.kind !== "client-told" || !this.#asked.delete(event.operation) || event.outcome !== "ok")
      return;
    const { restarted = [] } = JSON.parse(event.body) as BulkProgress;
    const ids = new Set(restarted.map(({ id }) => id));
    for (const id of ids) {
      const { source, target, outcome } = this.#durable.account(id) ?? {};
      const ending = outcome?.result.kind === "failure" ? outcome.result.failure.message : "";
      this.#checker.holds(
        "OPS-4",
        !["cancelled", "killed"].includes(ending),
        () => `${id} was ${ending}, but a bulk restart included it`,
      );
      const caller = source?.kind === "invocation" && target?.kind !== "run" ? source.id : undefined;
      this.#checker.holds(
        "OPS-1",
        caller === undefined || !ids.has(caller) || wasSent(this.#durable.account(caller)?.entries ?? [], id),
        () => `${id} was restarted together with ${caller}, which calls it again`,
      );
    }
  }
}

/** Returns true if the invocation was started by a one-way call, which a restart from the failed step does not repeat. */
function wasSent(entries: readonly JournalEntry[], id: string): boolean {
  const messages = entries.map(messageOf);
  const sends = messages
    .filter((each) => each.type === MessageType.OneWayCall)
    .map((each) => each.invocationIdCompletionId);
  return messages.some(
    (each) =>
      each.type === MessageType.CallInvocationIdCompletion &&
      each.result.kind === "invocation-id" &&
      each.result.id === id &&
      sends.includes(each.completionId),
  );
}

type RunStep = {
  readonly name: string;
  readonly failure: Failure | undefined;
  readonly hasSucceeded: boolean;
};

/** Returns the commands after the input, as steps. Commands that are not steps get an empty name. */
function stepsOf(entries: readonly JournalEntry[]): readonly RunStep[] {
  const messages = entries.map(messageOf);
  return messages.slice(1).flatMap((message) => {
    if (!isCommandType(message.type) || message.type === MessageType.Output) return [];
    if (message.type !== MessageType.Run) return [{ name: "", failure: undefined, hasSucceeded: false }];
    const { completionId, name = "" } = message;
    const told = messages.find(
      (each) => each.type === MessageType.RunCompletion && each.completionId === completionId,
    );
    const result = told !== undefined && "result" in told ? told.result : undefined;
    const failure = result?.kind === "failure" ? result.failure : undefined;
    return [{ name, failure, hasSucceeded: result !== undefined && failure === undefined }];
  });
}
