/** The record of who changed what through the admin API. */

import type { Role } from "./roles.ts";

/** Header with the reason of an action, in UTF-8, for every request that changes something. */
export const REASON_HEADER = "x-holdfast-reason";
export const REASON_LENGTH_MAX = 1_000;

export type AuditEntry = {
  readonly id: string;
  readonly at: string;
  /** Of the token. Absent for `admin.token`, and where no token is needed. */
  readonly name?: string;
  /** "unknown" in the placeholder for an entry that cannot be read, whose action is "unreadable". */
  readonly role: Role | "unknown";
  /** Address of the client. Absent for the server's own process. */
  readonly from?: string;
  /** E.g. "cancel" or "set state". */
  readonly action: string;
  /** What it was done to: "deploy/shop@42/run", "cart/ada", or the address of a deployment. */
  readonly target: string;
  /** What was set, without payloads: "concurrency 5, was concurrency 2". */
  readonly detail?: string;
  /** The beginning of the value that was given to a state, a promise or a step. Not for viewers. */
  readonly value?: string;
  readonly invocationId?: string;
  /** The bulk action that was ordered. */
  readonly jobId?: string;
  /** "done", or how far a bulk action has come. */
  readonly outcome: string;
  readonly reason?: string;
};

/** `GET /audit`. All given conditions must match. */
export type AuditFilter = {
  /** Name of the token. */
  readonly name?: string;
  readonly action?: string;
  /** Text in target, detail, ids or reason. An invocation's id also finds what reached it as one of many, or through a caller. */
  readonly contains?: string;
  readonly after?: string;
  readonly before?: string;
};
