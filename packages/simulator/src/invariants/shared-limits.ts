/**
 * PAR-8: An attempt starts only if the running attempts of all partitions stay within the concurrency limits of its service and
 * its handler. The attempts that started before a limit was set or lowered also count.
 *
 * A retrying invocation keeps its slot even if the limit has been lowered. Its retries are therefore checked only while the
 * configuration is the same as at its first attempt.
 */

import type { Account, Step } from "./durable-fold.ts";
import type { Side } from "./remote-calls.ts";

export class SharedLimits {
  /** The number of configuration changes that each partition had applied before its current record. */
  readonly #versions = new Map<Side, number>();
  /** That number at the first attempt of each invocation. */
  readonly #firstVersions = new Map<Account, number | undefined>();

  add(side: Side): void {
    this.#versions.set(side, side.fold.tables.partitions.configVersion);
  }

  follow(side: Side, step: Step): void {
    const { effects } = step;
    const configVersion = this.#versionAfter(side, step);
    for (const effect of effects) {
      const account = effect.kind === "start-attempt" ? side.fold.account(effect.id) : undefined;
      if (account === undefined) continue;
      // One record can start an attempt under the old rules and then change them.
      if (!this.#firstVersions.has(account)) this.#firstVersions.set(account, this.#versions.get(side));
      if (this.#firstVersions.get(account) === configVersion) this.#check(side, account);
    }
    this.#versions.set(side, configVersion);
  }

  #versionAfter(side: Side, { record: { body }, outcome }: Step): number {
    const { placement, configVersion } = side.fold.tables.partitions;
    if (placement !== undefined) return configVersion;
    // Data without partitions does not count its configuration changes.
    const isChange =
      outcome.ok && (body.kind === "change-limit-rules" || body.kind === "register-deployment");
    return (this.#versions.get(side) ?? 0) + (isChange ? 1 : 0);
  }

  #check(side: Side, { id, target: { service, handler } }: Account): void {
    for (const name of ["*", handler]) {
      const pattern = `handler:${service}/${name}`;
      const { concurrency = 0, disabled } = side.fold.tables.limitRules.get(pattern) ?? {};
      if (concurrency === 0 || disabled === true) continue;
      const running = this.#countRunning(service, name);
      side.judge.holds(
        "PAR-8",
        running <= concurrency,
        () =>
          `partition ${side.partition} started ${id}, so ${running} attempts are running under ${pattern}, which allows ${concurrency}`,
      );
    }
  }

  #countRunning(service: string, handler: string): number {
    return [...this.#versions.keys()]
      .flatMap(({ fold }) => [...fold.tables.invocations.all()])
      .filter(([, { status, target }]) => status === "running" && target.service === service)
      .filter(([, { target }]) => handler === "*" || target.handler === handler).length;
  }
}
