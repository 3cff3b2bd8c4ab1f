/** Checks a canary's instances. Request counts cannot replace this check, because a canary can fail after its last request. */

import type { Reader } from "../database/database.ts";
import type { InstanceProblem } from "../model/canary.ts";
import type { Instance } from "../model/interfaces/region.ts";
import { parsePlan } from "../model/plan.ts";
import type { Machine } from "./machine.ts";

/** How long an instance must run after a crash. An instance in a crash loop can be healthy between its crashes. */
const STABLE_MS = 10_000;

/** Returns the reason why a canary must not advance or go live. Returns undefined if it is healthy or already live. */
export async function instanceProblem(
  { regions, clock }: Pick<Machine, "regions" | "clock">,
  reader: Reader,
  deployment: string,
): Promise<InstanceProblem | undefined> {
  const row = await reader
    .selectFrom("deployment")
    .select(["plan", "liveAt"])
    .where("id", "=", deployment)
    .executeTakeFirst();
  const plan = parsePlan(row?.plan ?? null);
  if (plan === undefined || row?.liveAt !== null) return undefined;
  const problems = plan.regions.flatMap((name) => {
    const all = regions.find((region) => region.name === name)?.list() ?? [];
    const own = all.filter((each) => each.deployment === deployment && each.worker === undefined);
    return problemIn(name, own, clock.now()) ?? [];
  });
  const tolerated = plan.settings.ready === "all but one" && plan.regions.length > 1 ? 1 : 0;
  return problems.toSorted((one, other) => Number(other.isFatal) - Number(one.isFatal))[tolerated];
}

function problemIn(region: string, instances: readonly Instance[], now: number): InstanceProblem | undefined {
  if (!instances.some(({ status }) => status === "healthy")) {
    const cause = instances[0]?.trouble?.reason;
    return cause !== undefined && instances.every(({ trouble }) => trouble !== undefined)
      ? { isFatal: true, reason: `The canary's instances keep failing in ${region}: ${cause}.` }
      : { isFatal: false, reason: `The canary has no healthy instance in ${region}.` };
  }
  const isUnstable = ({ status, trouble, lastExit, startedAt = now }: Instance): boolean =>
    status === "restarting" ||
    trouble !== undefined ||
    (lastExit !== undefined && now - startedAt < STABLE_MS);
  return instances.some(isUnstable)
    ? { isFatal: false, reason: `An instance of the canary has recently failed in ${region}.` }
    : undefined;
}
