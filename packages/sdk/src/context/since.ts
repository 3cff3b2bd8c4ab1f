/**
 * Implements `ctx.since`. The result is false if there is evidence that earlier code ran past the call site, and true
 * otherwise. The result is stored as a note rather than a command, so code that no longer makes the call still matches the
 * journal.
 *
 * A crash can lose a note, along with everything that the attempt sent after it. A missing note therefore counts as evidence
 * only if the note would be in the journal by now had the earlier code contained the call. There are two kinds of evidence:
 *
 * - The journal has a command that the handler has not issued yet, or a suspension after the call site.
 * - An earlier attempt received the results that precede the call site, but did not record the change name.
 *   (When a handler starts, it records the change names that appear in its own source.)
 */
import { sinceSubject, type SinceState } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import type { Session } from "../replay/session.ts";

const NAME_LENGTH_MAX = 200;

export class SinceAnswers {
  readonly #session: Session;
  /** The names in the handler's source that no earlier attempt has recorded. */
  readonly #new: ReadonlySet<string>;

  /** `names` are the names that appear in the handler's source. */
  constructor(session: Session, names: readonly string[]) {
    this.#session = session;
    this.#new = new Set(names.filter((name) => this.#stateOf(name) === undefined));
    for (const name of this.#new) this.#note(name, "known");
  }

  answer(name: string): boolean {
    const answer = this.#noted(name) ?? this.#decide(name);
    this.#session.sinceAnswers?.set(name, answer);
    return answer;
  }

  #noted(name: string): boolean | undefined {
    const state = this.#stateOf(name);
    return state === "true" || state === "false" ? state === "true" : undefined;
  }

  #decide(name: string): boolean {
    const session = this.#session;
    if (name === "" || name.length > NAME_LENGTH_MAX)
      throw new UsageError(
        `ctx.since requires a change name of 1 to ${NAME_LENGTH_MAX} characters, e.g. "charge-tax".`,
      );
    if (session.start.takesSchemaNotes !== true)
      throw new UsageError("ctx.since requires a newer server. This server cannot record its result.");
    const wasPast =
      session.peekRecorded() !== undefined ||
      session.isWithin(session.start.passedEntries) ||
      (this.#new.has(name) && session.isWithin(session.start.givenEntries));
    this.#note(name, wasPast ? "false" : "true");
    // Flush immediately, because the session does not send pending notes before an output.
    session.notes.flush();
    return !wasPast;
  }

  #stateOf(name: string): string | undefined {
    return this.#session.notes.get(sinceSubject(name))?.note.schema;
  }

  #note(name: string, state: SinceState): void {
    this.#session.notes.add({ subject: sinceSubject(name), schema: state }, { kind: "void" }, false);
  }
}
