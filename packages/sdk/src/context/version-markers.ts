/**
 * Implements `ctx.since`. The result is false if earlier code may have run past the call site, and true
 * otherwise. The result is stored as a note rather than a command, so code that no longer makes the call still matches the
 * journal.
 *
 * A crash can lose a note, along with everything that the attempt sent after it. Without a note, the result is false in two
 * cases:
 *
 * - The journal has a command that the handler has not issued yet, or a suspension after the call site.
 * - An earlier attempt received the results that precede the call site, and may have run other code. A "known" note from an
 *   older SDK shows that this code contained the call, and makes the result true.
 */
import { mayHaveCodeChanged, versionMarkerKey } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import type { HandlerSession } from "../replay/session.ts";

const NAME_LENGTH_MAX = 200;

export class CodeVersionMarkers {
  readonly #session: HandlerSession;

  constructor(session: HandlerSession) {
    this.#session = session;
  }

  answer(name: string): boolean {
    const result = this.#recorded(name) ?? this.#decide(name);
    this.#session.sinceAnswers?.set(name, result);
    return result;
  }

  #recorded(name: string): boolean | undefined {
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
      (this.#stateOf(name) !== "known" &&
        mayHaveCodeChanged(session.start) &&
        session.isWithin(session.start.givenEntries));
    // If a crash loses the note, true can become false. Steps must therefore wait until a true result is durable.
    session.notes.add(
      { subject: versionMarkerKey(name), schema: String(!wasPast) },
      { kind: "void" },
      !wasPast,
    );
    // Flush immediately, because the session does not send pending notes before an output.
    session.notes.flush();
    return !wasPast;
  }

  #stateOf(name: string): string | undefined {
    return this.#session.notes.get(versionMarkerKey(name))?.note.schema;
  }
}
