/**
 * A program host that performs no checks of its own. Steps take time on a clock, and requests to external clients are queued
 * in a list.
 */

import type { AnyHandlerRef } from "@holdfast/protocol";
import type { Clock, LocalClient } from "@holdfast/server/internals";

import { DrawnDefaults } from "./drawn-defaults.ts";
import type { ExecutionObserver, ExternalWait, ProgramHost } from "./host.ts";
import { FRESH_KEY, type Program } from "./program.ts";

/** The engine client operations that programs need. */
type Outside = Pick<LocalClient, "send" | "promise" | "resolveAwakeable" | "rejectAwakeable">;

export abstract class PlainHost implements ProgramHost {
  readonly violations: string[] = [];
  /** The number of step executions that have started. */
  executions = 0;
  readonly #defaults = new DrawnDefaults();
  readonly #failures = new Map<string, number>();
  readonly #handedOver: ExternalWait[] = [];
  #keys = 0;

  protected abstract get clock(): Pick<Clock, "after">;
  protected abstract get client(): Outside;

  verb(): void {}

  saw(): void {}

  stepBegan(): ExecutionObserver {
    this.executions += 1;
    return { stopped() {}, ended() {} };
  }

  sleepInStep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const stop = this.clock.after(ms, resolve);
      signal?.addEventListener("abort", () => {
        stop();
        resolve();
      });
    });
  }

  fails(invocation: string, path: string, times: number): boolean {
    const key = `${invocation} ${path}`;
    const failed = this.#failures.get(key) ?? 0;
    if (failed >= times) return false;
    this.#failures.set(key, failed + 1);
    return true;
  }

  draw(): string {
    return this.#defaults.draw();
  }

  firstReported(invocation: string, path: string, reported: string): string {
    return this.#defaults.firstReported(invocation, path, reported);
  }

  violated(id: string, invocation: string, problem: string): void {
    this.violations.push(`${id}: ${invocation}: ${problem}`);
  }

  handOver(what: ExternalWait): void {
    this.#handedOver.push(what);
  }

  /** Starts a program and returns its invocation id. */
  async submit(program: Program): Promise<string> {
    const { target } = program;
    const handler = target.service === "plain" ? "go" : target.handler;
    const kinds = {
      go: "exclusive",
      pull: "exclusive",
      strict: "exclusive",
      look: "shared",
      run: "run",
      aside: "shared",
    } as const;
    const kind = target.service === "plain" ? "plain" : kinds[target.handler];
    const ref = { service: target.service, handler, kind } as AnyHandlerRef;
    const key = target.service === "plain" ? [] : [target.key === FRESH_KEY ? this.#freshKey() : target.key];
    const handle = await this.client.send(ref, ...key, program);
    return handle.invocationId;
  }

  #freshKey(): string {
    this.#keys += 1;
    return `flow-${this.#keys}`;
  }

  /** Settles the awakeables and promises that steps have passed to `handOver`. */
  protected async settleHandedOver(): Promise<void> {
    await Promise.all(this.#handedOver.splice(0).map((what) => this.#settleFromOutside(what)));
  }

  async #settleFromOutside(what: ExternalWait): Promise<void> {
    // The waiting invocation may have completed in the meantime. The engine then rejects the request, which can be ignored.
    const done =
      what.kind === "awakeable"
        ? what.reject
          ? this.client.rejectAwakeable(what.id, "rejected by another")
          : this.client.resolveAwakeable(what.id, "awakened")
        : this.#settlePromise(what);
    await Promise.allSettled([done]);
  }

  #settlePromise({ key, name, reject }: Extract<ExternalWait, { kind: "promise" }>): Promise<boolean> {
    const flow = { service: "flow", handler: "run", kind: "run" } as AnyHandlerRef;
    const promise = this.client.promise(flow, key, name);
    return reject ? promise.reject("rejected by another") : promise.resolve(name);
  }
}
