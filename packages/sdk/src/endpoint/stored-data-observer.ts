/** Records how the handler in a replay check uses stored state and events, for the comparison with the current code. */
import { MessageType, type Command, type LookAheadResult, type StartMessage } from "@holdfast/protocol";

import type { EventDefinition } from "../definition/event.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { validateWithSchema, type SchemaRecord, type StandardSchema } from "../standard-schema.ts";

export interface StoredDataDeclarations {
  readonly state?: SchemaRecord | undefined;
  /** The events to which the handler subscribes. */
  readonly events?: readonly EventDefinition[] | undefined;
}

export class StoredDataObserver {
  readonly #start: StartMessage;
  readonly #declarations: StoredDataDeclarations;
  readonly #accessed = new Set<string>();
  readonly #invalidState = new Set<string>();
  readonly #eventsWithOtherKey = new Set<string>();

  constructor(start: StartMessage, declarations: StoredDataDeclarations) {
    this.#start = start;
    this.#declarations = declarations;
  }

  /** Call for each command that is not in the journal. */
  accept(command: Command): void {
    const { type } = command;
    if (
      type === MessageType.GetEagerState ||
      type === MessageType.ReadList ||
      type === MessageType.AppendList
    )
      this.#accessed.add(command.key);
  }

  /** Call for each decoded value. `copy` decodes it again, because a schema or a key function may modify its argument. */
  inspect(place: ValuePlace, copy: () => unknown): void {
    if (this.#start.lookAhead === undefined) return;
    const { state, events } = this.#declarations;
    if (place.kind === "state") {
      const schema = state?.[place.name];
      if (schema !== undefined && isRejected(schema, copy())) this.#invalidState.add(place.name);
    } else if (place.kind === "event" && place.key !== "") {
      const keyOf = events?.find(({ name }) => name === place.name)?.keyOf;
      if (keyOf !== undefined && derivedKey(keyOf, copy()) !== place.key)
        this.#eventsWithOtherKey.add(place.name);
    }
  }

  result(): Pick<LookAheadResult, "stateAccess" | "invalidState" | "eventsWithOtherKey"> {
    const { state, lookAhead } = this.#start;
    if (lookAhead === undefined) return {};
    const names = new Set([
      ...state.map(([name]) => name),
      ...(lookAhead.lists ?? []).map(({ name }) => name),
    ]);
    const stored = [...this.#accessed].filter((name) => names.has(name));
    const absent = [...this.#accessed].filter((name) => !names.has(name));
    return {
      ...(this.#accessed.size > 0 && {
        stateAccess: { stored, absent, hasOther: stored.length < names.size },
      }),
      invalidState: [...this.#invalidState],
      eventsWithOtherKey: [...this.#eventsWithOtherKey],
    };
  }
}

/** An asynchronous schema may depend on external systems, so its result is ignored. */
function isRejected(schema: StandardSchema, value: unknown): boolean {
  try {
    const result = validateWithSchema(schema, value);
    if (!(result instanceof Promise)) return result.issues !== undefined;
    result.catch(() => {});
  } catch {
    // A schema that throws has not rejected the value.
  }
  return false;
}

function derivedKey(keyOf: (payload: never) => string, payload: unknown): string | undefined {
  try {
    return String(keyOf(payload as never));
  } catch {
    return undefined;
  }
}
