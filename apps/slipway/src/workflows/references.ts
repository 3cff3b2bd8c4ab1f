/**
 * References to handlers whose definitions depend on each other: an environment sends retirements, and a project restarts
 * its environments. `references.test.ts` compares them with the definitions.
 */

import type { HandlerRef } from "@holdfast/sdk";

import type { Activation, ActivationRequest } from "../database/activate.ts";

export interface Retirement {
  readonly deployment: string;
  /** The traffic switch that replaced the deployment. */
  readonly activation: string;
}

/** `request` is the id of the request's row. Stops accepted by older versions of Slipway have none. */
export type StoppedBy = "idle" | { readonly actor: string; readonly request?: string };

function reference<Args extends readonly unknown[], Output>(
  service: string,
  handler: string,
  kind: HandlerRef<Args, Output>["kind"],
): HandlerRef<Args, Output> {
  const address: Omit<HandlerRef<Args, Output>, "~args" | "~output"> = { service, handler, kind };
  return address as HandlerRef<Args, Output>;
}

export const retirementStop = reference<[input: Retirement], void>("retirement", "stop", "plain");

export const environmentActivate = reference<[key: string, input: ActivationRequest], Activation>(
  "environment",
  "activate",
  "exclusive",
);

export const environmentStop = reference<[key: string, by: StoppedBy], void>(
  "environment",
  "stop",
  "exclusive",
);

export const environmentRemove = reference<[key: string, actor: string], void>(
  "environment",
  "remove",
  "exclusive",
);

export const environmentSettle = reference<[key: string], void>("environment", "settle", "exclusive");

export const projectPurge = reference<[key: string, deletion: string], void>("project", "purge", "exclusive");
