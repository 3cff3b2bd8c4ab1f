/** What Slipway and a supervisor tell each other. The supervisor may be that of an earlier Slipway. */

import type { ProgramEnd, ProgramOptions } from "../../processes/program.ts";
import type { ContainerRun } from "../containers/container-run.ts";

export interface ProgramRun extends Omit<ProgramOptions, "onOutput"> {
  /** It runs in place of the command line. */
  readonly container?: ContainerRun;
  readonly log: string;
  /** Where its end is written. */
  readonly exitFile: string;
  /** Time to end when nobody holds it any more, ms. */
  readonly graceMs: number;
  /** Anything that the next Slipway has to know about it. */
  readonly note: unknown;
}

export interface ProgramExit extends ProgramEnd {
  /** In ms since the Unix epoch. */
  readonly at: number;
  /** Whether it was asked to end. */
  readonly wasAsked: boolean;
  readonly note: unknown;
}

/** How often a supervisor has started its program again while no Slipway ran, and when and why it had ended last. */
export interface Revivals {
  readonly count: number;
  readonly at: number;
  readonly reason: string;
}

export type ToSupervisor =
  | { readonly kind: "run"; readonly run: ProgramRun }
  | { readonly kind: "end"; readonly graceMs: number };

export type FromSupervisor =
  | { readonly kind: "idle" }
  | {
      readonly kind: "running";
      /** A container has none. */
      readonly pid: number | undefined;
      /** That of its `ProgramRun`. The supervisor of an earlier Slipway does not tell it. */
      readonly graceMs?: number;
      readonly startedAt: number;
      readonly note: unknown;
      readonly revivals?: Revivals | undefined;
    }
  | { readonly kind: "exited"; readonly exit: ProgramExit };
