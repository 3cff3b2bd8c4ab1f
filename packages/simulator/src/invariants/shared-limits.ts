/**
 * PAR-8: An attempt starts only if the running attempts of all partitions stay within the concurrency limits of its service and
 * its handler. The attempts that started before a limit was set or lowered also count.
 *
 * A retrying invocation keeps its slot even if the limit has been lowered. Its retries are therefore checked only while the
 * configuration is the same as at its first attempt.
 */

import type { InvocationHistory, AppliedRecord } from "./durable-state.ts";
import type { MonitoredPartition } from "./remote-calls.ts";

export class SharedLimits {
  /** The number of configuration changes that each partition had applied before its current record. */
  readonly #versions = new Map<MonitoredPartition, number>();
  /** That number at the first attempt of each invocation. */
  readonly #firstVersions = new Map<InvocationHistory, number | undefined>();

  add(side: MonitoredPartition): void {
    this.#versions.set(side, side.durable.tables.partitions.configVersion);
  }

  follow(side: MonitoredPartition, step: AppliedRecord): void {
    const { effects } = step;
    const configVersion = this.#versionAfter(side, step);
    for (const effect of effects) {
      const account = effect.kind === "start-attempt" ? side.durable.account(effect.id) : undefined;
      if (account === undefined) continue;
      // One record can start an attempt under the old rules and then change them.
      if (!this.#firstVersions.has(account)) this.#firstVersions.set(account, this.#versions.get(side));
      if (this.#firstVersions.get(account) === configVersion) this.#check(side, account);
    }
    this.#versions.set(side, configVersion);
  }

  #versionAfter(side: MonitoredPartition, { record: { body }, outcome }: AppliedRecord): number {
    const { placement, configVersion } = side.durable.tables.partitions;
    if (placement !== undefined) return configVersion;
    // Data without partitions does not count its configuration changes.
    const isChange =
      outcome.ok && (body.kind === "change-limit-rules" || body.kind === "register-deployment");
    return (this.#versions.get(side) ?? 0) + (isChange ? 1 : 0);
  }

  #check(side: MonitoredPartition, { id, target: { service, handler } }: InvocationHistory): void {
    for (const name of ["*", handler]) {
      const pattern = `handler:${service}/${name}`;
      const { concurrency = 0, disabled } = side.durable.tables.limitRules.get(pattern) ?? {};
      if (concurrency === 0 || disabled === true) continue;
      const running = this.#countRunning(service, name);
      side.checker.holds(
        "PAR-8",
        running <= concurrency,
        () =>
          `partition ${side.partition} started ${id}, so ${running} attempts are running under ${pattern}, which allows ${concurrency}`,
      );
    }
  }

  #countRunning(service: string, handler: string): number {
    return [...this.#versions.keys()]
      .flatMap(({ durable }) => [...durable.tables.invocations.all()])
      .filter(([, { status, target }]) => status === "running" && target.service === service)
      .filter(([, { target }]) => handler === "*" || target.handler === handler).length;
  }
}
