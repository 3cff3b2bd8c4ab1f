/**
 * `ctx.since`. The answer is false if there is a sign that earlier code went past the place, and true otherwise. It is kept as a note,
 * which is no command: so code that no longer asks still matches the journal.
 *
 * A crash can lose a note, with everything that the attempt sent after it. So a sign counts only if code that asks would have recorded
 * its note before:
 *
 * - a recorded command that the handler has not issued yet, or a suspension behind the place;
 * - that an attempt got the results before the place, and the journal does not say that its code knew the name. Handlers say that when
 *   they begin, for the names in their own text.
 */
import { sinceSubject, type SinceState } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import type { Session } from "../replay/session.ts";

const NAME_LENGTH_MAX = 200;

export class SinceAnswers {
  readonly #session: Session;
  /** Names in the handler's text that no earlier attempt has noted. */
  readonly #new: ReadonlySet<string>;

  /** `names`: those in the handler's text. */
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
        `ctx.since takes the name of a change, of 1 to ${NAME_LENGTH_MAX} characters, e.g. "charge-tax".`,
      );
    if (session.start.takesSchemaNotes !== true)
      throw new UsageError("ctx.since needs a newer server, because this one cannot record its answer.");
    const wasPast =
      session.peekRecorded() !== undefined ||
      session.isWithin(session.start.passedEntries) ||
      (this.#new.has(name) && session.isWithin(session.start.givenEntries));
    this.#note(name, wasPast ? "false" : "true");
    // At once, because the session does not send notes before an output.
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
