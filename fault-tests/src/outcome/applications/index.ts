/** The applications from which a seed selects. */
import type { Scenario } from "../scenario.ts";
import type { Application } from "./application.ts";
import { builds } from "./builds.ts";
import { debits } from "./debits.ts";
import { deployments } from "./deployments.ts";
import { orders } from "./orders.ts";
import { payouts } from "./payouts.ts";
import { reminders } from "./reminders.ts";
import { sales } from "./sales.ts";
import { trips } from "./trips.ts";

export { CHANGES } from "./changes/index.ts";

export const APPLICATIONS: Readonly<Record<string, (scenario: Scenario) => Application>> = {
  orders,
  reminders,
  payouts,
  deployments,
  sales,
  builds,
  debits,
  trips,
};
