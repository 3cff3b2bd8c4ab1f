/** The changes from which a seed selects its release. */
import type { Scenario } from "../../scenario.ts";
import { CANCEL_EVENT_CHANGES, cancelEvents } from "./cancel-events.ts";
import type { Changes, ChangingApplication, Versions } from "./change.ts";
import { FIELD_CHANGES, fields } from "./fields.ts";
import { HANDLER_CHANGES, handlers } from "./handlers.ts";
import { state, STATE_CHANGES } from "./state.ts";
import { STEP_CHANGES, steps } from "./steps.ts";
import { TRIGGER_CHANGES, triggers } from "./triggers.ts";

interface Change {
  readonly kind: string;
  readonly name: string;
  readonly create: (scenario: Scenario) => ChangingApplication;
}

function ofKind<Code>(
  kind: string,
  changes: Changes<Code>,
  create: (scenario: Scenario, versions: Versions<Code>) => ChangingApplication,
): Change[] {
  return Object.entries(changes).map(([name, versions]) => ({
    kind,
    name,
    create: (scenario) => create(scenario, versions),
  }));
}

export const CHANGES: readonly Change[] = [
  ...ofKind("field", FIELD_CHANGES, fields),
  ...ofKind("handler", HANDLER_CHANGES, handlers),
  ...ofKind("subscriber", TRIGGER_CHANGES, (...args) => triggers("subscriber", ...args)),
  ...ofKind("schedule", TRIGGER_CHANGES, (...args) => triggers("schedule", ...args)),
  ...ofKind("cancelOn", CANCEL_EVENT_CHANGES, cancelEvents),
  ...ofKind("state", STATE_CHANGES, state),
  ...ofKind("step", STEP_CHANGES, steps),
];
