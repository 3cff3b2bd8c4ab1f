/** Runs the client operations of all replicas, including the leader's own, during one term. See `RequestRouter`. */

import type { ApplyOutcome, LogRecord, RecordBody } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import { isShutdown } from "../../../admin/index.ts";
import { decodeProcedureValue, encodeProcedureValue } from "../../../cluster/index.ts";
import { rejectedRecordError } from "../../../runtime/index.ts";
import { OPERATIONS, type OperationArgs, type OperationName, runOperation } from "../client-operations.ts";
import type { LeadershipTerm } from "../cluster-api.ts";
import type { LeaderServices } from "../leader-services.ts";
import {
  type ClientMessage,
  type LeaderMessage,
  type LinkAcceptor,
  type OperationRequest,
  type OperationResponse,
  requestMarkerPrefix,
  type Send,
} from "./request-link.ts";

export type OperationResult =
  | { readonly output: unknown }
  | { readonly error: Pick<HoldfastError, "code" | "message" | "hint" | "details"> }
  | { readonly thrown: Error };

type Session = {
  /** The highest sequence number that has arrived. A client sends its requests in order. */
  highest: number;
  /** The requests whose responses the client has not acknowledged. It repeats them after it reconnects. */
  readonly responses: Map<number, Promise<OperationResponse | undefined>>;
  /** Resolves when the latest request starts. Undefined if no request is waiting to start. Never rejects. */
  lastStart?: Promise<unknown> | undefined;
};

type RecordObserver = (record: Omit<LogRecord, "at">, outcome: ApplyOutcome) => void;

export class RequestExecutor implements LinkAcceptor {
  readonly term: LeadershipTerm;
  readonly services: LeaderServices;
  readonly #onDurable: RecordObserver;
  readonly #sessions = new Map<string, Session>();

  constructor(term: LeadershipTerm, services: LeaderServices, onDurable: RecordObserver) {
    this.term = term;
    this.services = services;
    this.#onDurable = onDurable;
  }

  accept(clientId: string, respond: Send<LeaderMessage>): Send<ClientMessage> {
    const session: Session = this.#sessions.get(clientId) ?? { highest: 0, responses: new Map() };
    this.#sessions.set(clientId, session);
    const warn = (warning: string): void => respond({ warning });
    return (message) => {
      if ("acknowledged" in message) session.responses.delete(message.acknowledged);
      else if (!this.term.signal.aborted) {
        const { sequence } = message;
        if (sequence > session.highest) {
          session.highest = sequence;
          session.responses.set(sequence, this.#execute(clientId, session, message, warn));
        }
        void session.responses.get(sequence)?.then((response) => response && respond(response));
      }
    };
  }

  /** Returns undefined if the term ends first. The client then repeats the request in the next term. Never rejects. */
  async #execute(
    clientId: string,
    session: Session,
    { sequence, name, args, recorded }: OperationRequest,
    warn: (message: string) => void,
  ): Promise<OperationResponse | undefined> {
    const { engine } = this.services;
    const state = { proposals: 0, isInterrupted: false, isConfirmed: false };
    const propose = async (body: RecordBody): Promise<ApplyOutcome> => {
      const index = state.proposals++;
      try {
        return (
          recorded[index] ??
          (await this.#propose(body, `${requestMarkerPrefix(clientId)}${sequence}/${index}`))
        );
      } catch (error) {
        state.isInterrupted ||= isShutdown(error);
        throw error;
      }
    };
    let result: Uint8Array;
    try {
      if (!Object.hasOwn(OPERATIONS, name))
        throw new HoldfastError("not-ready", { reason: `the leader's version does not support "${name}"` });
      const { recovery } = OPERATIONS[name];
      // A "once" operation starts when its marker is durable. The client's later requests must not overtake it.
      const marker = recovery === "once" ? propose({ kind: "keep-documents" }) : undefined;
      if (marker !== undefined || session.lastStart !== undefined) {
        const start = Promise.allSettled([marker, session.lastStart]).then(([own]) => own);
        session.lastStart = start;
        const marked = await start;
        if (session.lastStart === start) session.lastStart = undefined;
        if (marked.status === "rejected") throw marked.reason;
      }
      const context = { engine, host: this.services, warn, recorded, propose };
      const output = await runOperation(
        context,
        name,
        decodeProcedureValue(args) as OperationArgs<OperationName>,
      );
      // A caller that has read its result from the log needs no response.
      if (!session.responses.has(sequence)) return undefined;
      result = encodeProcedureValue({ output });
      state.isConfirmed = recovery === "replay";
    } catch (error) {
      state.isInterrupted ||= isShutdown(error);
      result = encodeProcedureValue(toFailedResult(error));
    }
    if (state.isInterrupted) return undefined;
    try {
      // A result that is not a durable outcome may be based on the outdated tables of a deposed leader.
      if (!state.isConfirmed) await this.term.confirm();
    } catch (error) {
      if (!(error instanceof HoldfastError) || error.code !== "disk-full") return undefined;
      const mayHaveEffect =
        recorded.length > 0 || (state.proposals > 0 && OPERATIONS[name].recovery === "once");
      result = encodeProcedureValue(
        toFailedResult(mayHaveEffect ? new HoldfastError("outcome-unknown") : error),
      );
    }
    return { sequence, position: engine.progress, result };
  }

  async #propose(body: RecordBody, marker: string): Promise<ApplyOutcome> {
    const documents = [{ key: marker, text: undefined }];
    const outcome = await this.services.engine.propose(body, documents);
    // These outcomes come from a stopping engine, not from the log.
    if (!outcome.ok && isShutdown(rejectedRecordError(outcome))) throw rejectedRecordError(outcome);
    this.#onDurable({ body, documents }, outcome);
    return outcome;
  }
}

function toFailedResult(error: unknown): OperationResult {
  if (!(error instanceof HoldfastError)) {
    const message = error instanceof Error ? error.message : String(error);
    return { thrown: error instanceof TypeError ? new TypeError(message) : new Error(message) };
  }
  const { code, message, hint, details } = error;
  return { error: { code, message, hint, details } };
}
