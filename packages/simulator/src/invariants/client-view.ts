/**
 * Checks what clients observe: acknowledged changes persist (EXT-2), and objects are linearizable (EXT-3). EXT-1 is checked
 * by the step monitors.
 *
 * Submissions with the same idempotency key form a write-once register. Their responses are linearizable if and only if they
 * are all equal. INV-3 already requires that, so it is not checked again here.
 */

import type { InvocationHistory, DurableState } from "./durable-state.ts";
import {
  checkLinearizable,
  objectModel,
  parseObjectOperation,
  type ObjectOperation,
  type Operation,
} from "./linearizability.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

const SUBMIT_VERBS = new Set(["call", "send"]);
const RESULT_VERBS = new Set(["call", "attach", "output"]);
const QUERY_VERBS = new Set(["attach", "output", "status"]);

/** The maximum number of operations checked per object, because the worst-case search time grows exponentially. */
const OPERATIONS_MAX = 400;

type Sent = {
  readonly event: EventOf<"client-sent">;
  readonly called: number;
  /**
   * The invocation that the request refers to, if it was already acknowledged. `ended` is true if a client had already seen
   * it complete.
   */
  readonly acknowledged: InvocationHistory | undefined;
  readonly ended: boolean;
};

type CompletedRequest = {
  readonly sent: Sent;
  readonly told: EventOf<"client-told"> | undefined;
  readonly returned: number;
};

export class ClientViewMonitor implements Monitor {
  readonly ids = ["EXT-2", "EXT-3"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #sent = new Map<number, Sent>();
  readonly #acknowledged = new Map<string, InvocationHistory>();
  readonly #ended = new Set<InvocationHistory>();
  readonly #objects = new Map<string, CompletedRequest[]>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  observe(event: WorldEvent, _at: number, sequence: number): void {
    if (event.kind === "client-sent") this.#send(event, sequence);
    else if (event.kind === "client-told") this.#onResponse(event, sequence);
  }

  #send(event: EventOf<"client-sent">, called: number): void {
    const known = event.invocation === undefined ? undefined : this.#acknowledged.get(event.invocation);
    const ended = known !== undefined && this.#ended.has(known);
    this.#sent.set(event.operation, { event, called, acknowledged: known, ended });
  }

  #onResponse(told: EventOf<"client-told">, returned: number): void {
    const sent = this.#sent.get(told.operation);
    if (sent === undefined) return;
    this.#sent.delete(told.operation);
    const { verb, detail } = sent.event;
    if (QUERY_VERBS.has(verb)) this.#checkStays(sent, told);
    const account = told.invocation === undefined ? undefined : this.#durable.account(told.invocation);
    const isKnown = told.outcome === "ok" || told.outcome === "failed";
    if (account !== undefined && isKnown) {
      if (SUBMIT_VERBS.has(verb)) this.#acknowledged.set(account.id, account);
      const saysEnded = RESULT_VERBS.has(verb) || (verb === "status" && told.body === "completed");
      if (saysEnded) this.#ended.add(account);
    }
    if (!SUBMIT_VERBS.has(verb)) return;
    const answered = { sent, told, returned };
    const operation = parseObjectOperation(detail);
    if (operation !== undefined) listIn(this.#objects, operation.object).push(answered);
  }

  /**
   * Checks that an acknowledged invocation can be looked up until it is removed, and that no client sees it as unfinished
   * after a client has seen it complete.
   */
  #checkStays(
    { acknowledged: account, ended, event: { verb } }: Sent,
    { outcome, status, body }: EventOf<"client-told">,
  ): void {
    if (account === undefined || account.isRemoved || outcome === "unknown") return;
    this.#checker.holds(
      "EXT-2",
      // An outcome can also have status 404, if the handler requested something that does not exist.
      outcome !== "refused" || status !== 404,
      () => `${account.id} was acknowledged, but a later ${verb} request returned 404`,
    );
    const isUnfinished = (verb === "status" && body !== "completed") || (verb === "output" && status === 470);
    this.#checker.holds(
      "EXT-2",
      !ended || !isUnfinished,
      () => `a client saw ${account.id} as completed, but a later request returned ${body}`,
    );
  }

  atRest(): void {
    const unanswered = new Map<string, CompletedRequest[]>();
    for (const sent of this.#sent.values()) {
      const operation = parseObjectOperation(sent.event.detail);
      if (operation === undefined) continue;
      listIn(unanswered, operation.object).push({
        sent,
        told: undefined,
        returned: Number.POSITIVE_INFINITY,
      });
    }
    for (const [object, answered] of this.#objects) {
      const all = [...answered, ...(unanswered.get(object) ?? [])];
      this.#check(object, all.slice(0, OPERATIONS_MAX).map(operationOf));
    }
  }

  #check(object: string, history: ReadonlyArray<Operation<ObjectOperation>>): void {
    const verdict = checkLinearizable(objectModel, history);
    if (verdict === "undecided") return;
    this.#checker.holds("EXT-3", verdict === "linearizable", () => {
      const formatted = history.map(
        ({ op, called, returned, result }) =>
          `${called}-${returned} ${JSON.stringify(op)} → ${result ?? "?"}`,
      );
      return `the history of ${object} is not linearizable: ${formatted.join("; ")}`;
    });
  }
}

function listIn<Value>(lists: Map<string, Value[]>, name: string): Value[] {
  const known = lists.get(name);
  if (known !== undefined) return known;
  const created: Value[] = [];
  lists.set(name, created);
  return created;
}

/** An operation without a successful response may have taken effect at any later time, or never. */
function operationOf({ sent, told, returned }: CompletedRequest): Operation<ObjectOperation> {
  const op = parseObjectOperation(sent.event.detail);
  if (op === undefined) throw new Error(`not an object operation: ${sent.event.detail}`);
  const isAnswer = told?.outcome === "ok" && sent.event.verb === "call";
  return {
    op,
    called: sent.called,
    returned: isAnswer ? returned : Number.POSITIVE_INFINITY,
    result: isAnswer ? told.body : undefined,
  };
}
