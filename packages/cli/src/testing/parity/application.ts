/** An application that uses every feature of the SDK, with the results that every kind of engine must produce. */
import type { Servable } from "@holdfast/sdk";

import * as calls from "./calls.ts";
import * as cancellation from "./cancellation.ts";
import * as events from "./events.ts";
import * as integrations from "./integrations.ts";
import type { Scenario } from "./scenario.ts";
import * as state from "./state.ts";
import * as steps from "./steps.ts";

const PARTS = [steps, state, calls, cancellation, events, integrations];

export const scenarios: readonly Scenario[] = PARTS.flatMap((part) => part.scenarios);
export const services: readonly Servable[] = [...PARTS, ...scenarios].flatMap((part) => part.services ?? []);
