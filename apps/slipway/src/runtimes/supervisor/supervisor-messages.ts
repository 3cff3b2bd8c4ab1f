/** Messages between Slipway and a supervisor. The supervisor may have been started by an older version of Slipway. */

import type { ExitStatus, ProcessGroupOptions } from "../../processes/process-group.ts";
import type { ContainerSpec } from "../container-engine/container-spec.ts";

export interface SupervisorSpec extends Omit<ProcessGroupOptions, "onOutput"> {
  /** A container to run instead of the command line. */
  readonly container?: ContainerSpec;
  readonly log: string;
  readonly exitFile: string;
  /** The time that the program gets to exit when the supervisor stops it without a request from Slipway, in milliseconds. */
  readonly graceMs: number;
  /** Opaque data about the program for the next Slipway process. */
  readonly note: unknown;
}

export interface ProgramExit extends ExitStatus {
  /** The exit time, in epoch milliseconds. */
  readonly at: number;
  readonly wasAsked: boolean;
  readonly note: unknown;
}

/**
 * The number of times that a supervisor restarted its program while Slipway was down, with the time and reason of the last
 * exit.
 */
export interface SupervisorRestartInfo {
  readonly count: number;
  readonly at: number;
  readonly reason: string;
}

export type AppSupervisorCommand =
  | { readonly kind: "run"; readonly run: SupervisorSpec }
  | { readonly kind: "end"; readonly graceMs: number };

export type SupervisorReport =
  | { readonly kind: "idle" }
  | {
      readonly kind: "running";
      /** Undefined for a container. */
      readonly pid: number | undefined;
      /** The `graceMs` of the `SupervisorSpec`. Supervisors of older Slipway versions omit it. */
      readonly graceMs?: number;
      readonly startedAt: number;
      readonly note: unknown;
      readonly revivals?: SupervisorRestartInfo | undefined;
    }
  | { readonly kind: "exited"; readonly exit: ProgramExit };
