/**
 * PAR-8: The running attempts of all partitions together never exceed the concurrency limit of a service or handler.
 *
 * An invocation that is older than a rule can keep a slot above the limit. Each version of a rule therefore counts only the
 * invocations that were created under it.
 */

import type { Target } from "@holdfast/engine";

import type { Account, Step } from "./durable-fold.ts";
import type { Side } from "./remote-calls.ts";

type Member = { readonly side: Side; readonly account: Account };

export class SharedLimits {
  /** Keyed by the pattern and the version of a rule. */
  readonly #members = new Map<string, Member[]>();

  follow(side: Side, { created, effects }: Step): void {
    for (const account of created)
      for (const { name } of rulesFor(side, account.target))
        this.#members.set(name, [...(this.#members.get(name) ?? []), { side, account }]);
    for (const effect of effects) {
      const account = effect.kind === "start-attempt" ? side.fold.account(effect.id) : undefined;
      if (account !== undefined) this.#check(side, account);
    }
  }

  #check(side: Side, { id, target }: Account): void {
    for (const { name, concurrency } of rulesFor(side, target)) {
      const running = (this.#members.get(name) ?? []).filter(isRunning).length;
      side.judge.holds(
        "PAR-8",
        running <= concurrency,
        () =>
          `partition ${side.partition} started ${id}, so ${running} attempts are running under ${name}, which allows ${concurrency}`,
      );
    }
  }
}

function rulesFor({ fold }: Side, { service, handler }: Target) {
  return [`handler:${service}/*`, `handler:${service}/${handler}`].flatMap((pattern) => {
    const { concurrency = 0, version, disabled } = fold.tables.limitRules.get(pattern) ?? {};
    return concurrency === 0 || disabled === true
      ? []
      : { name: `version ${version} of ${pattern}`, concurrency };
  });
}

function isRunning({ side, account }: Member): boolean {
  return account.outcome === undefined && side.fold.tables.invocations.get(account.id)?.status === "running";
}
