/** The interface of an application whose work a restore recognizes. */
import type { Application } from "../applications/application.ts";
import type { Scenario } from "../scenario.ts";
import type { Customers } from "./customers.ts";
import type { Ledger } from "./ledger.ts";

export interface Business {
  readonly scenario: Scenario;
  readonly ledger: Ledger;
  readonly customers: Customers;
}

export interface RestorableApplication extends Application {
  /** The description for operators: how to read a transaction's subject from its evidence. Returns undefined for other evidence. */
  subjectIn(evidence: string): string | undefined;
}
