/**
 * Lists the names that the latest code passes to `ctx.since`, and runs replay checks to find the in-flight invocations that
 * need them.
 */

import type { DeploymentRow } from "@holdfast/engine";
import type { SinceName } from "@holdfast/protocol";

import { type EngineAccess, type PartitionJob, broadcastJob } from "../../../runtime/index.ts";
import { runCompatCheck, isFullyReplayed, type CompatOptions } from "../check/compatibility-check.ts";
import { sumBy } from "../pagination/merge-pages.ts";
import { allDeployments } from "../registry/deployment-lookup.ts";

const EXAMPLES_MAX = 10;

type Use = { readonly handlers: Set<string>; neededBy: number; readonly examples: string[] };

/**
 * An invocation whose replay was inconclusive or failed. It may still depend on any `ctx.since` name in its handler that the
 * replay did not reach.
 */
type Inconclusive = { readonly handler: string; readonly asked: readonly string[] };

type SinceUses = { readonly uses: ReadonlyMap<string, Use>; readonly unsure: readonly Inconclusive[] };

export const VERSION_MARKER_USAGE_JOB: PartitionJob<undefined, SinceUses> = {
  job: "since-uses",
  async run(engine, _, isStopped) {
    const { tables } = engine;
    const uses = new Map<string, Use>();
    const useOf = (name: string, handler: string): Use => {
      const use = uses.get(name) ?? { handlers: new Set(), neededBy: 0, examples: [] };
      uses.set(name, use);
      use.handlers.add(handler);
      return use;
    };
    const unsure: Inconclusive[] = [];
    for (const code of allDeployments(tables).filter(({ manifest }) => manifest.restate === undefined)) {
      const services = code.manifest.services.filter(
        ({ name }) => tables.service(name)?.deployment === code.id,
      );
      for (const { name: service, handlers } of services) {
        for (const { name, since = [] } of handlers)
          for (const each of since) useOf(each, `${service}/${name}`);
        await runCompatCheck(engine, code, {
          filter: { service },
          isReplayOnly: true,
          isStopped,
          onVerdict: ({ id, verdict }) => {
            const row = tables.invocations.get(id);
            if (row === undefined || row.status === "completed") return;
            const handler = `${service}/${row.target.handler}`;
            const { since = [] } = verdict;
            for (const [name, response] of since) {
              const use = useOf(name, handler);
              if (!response && (use.neededBy += 1) <= EXAMPLES_MAX) use.examples.push(id);
            }
            if (!isFullyReplayed(verdict) && (verdict.kind === "cannot-tell" || isOn(code, row.deployment)))
              unsure.push({ handler, asked: since.map(([name]) => name) });
          },
        });
      }
    }
    return { uses, unsure };
  },
};

export async function versionMarkerUsage(
  engine: EngineAccess,
  options: Pick<CompatOptions, "isStopped"> = {},
): Promise<readonly SinceName[]> {
  const parts = await broadcastJob(engine, VERSION_MARKER_USAGE_JOB, undefined, options.isStopped);
  const unsure = parts.flatMap((part) => part.unsure);
  return Array.from(new Set(parts.flatMap(({ uses }) => [...uses.keys()])), (name) => {
    const uses = parts.flatMap((part) => part.uses.get(name) ?? []);
    const handlers = new Set(uses.flatMap((use) => [...use.handlers]));
    return {
      name,
      handlers: [...handlers].toSorted(),
      neededBy: sumBy(uses, ({ neededBy }) => neededBy),
      cannotTell: unsure.filter(({ handler, asked }) => handlers.has(handler) && !asked.includes(name))
        .length,
      examples: uses.flatMap(({ examples }) => examples).slice(0, EXAMPLES_MAX),
    };
  }).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Returns true unless the invocation is pinned to another deployment. An invocation that is incompatible with this code and
 * runs on another deployment does not depend on this code's `ctx.since` calls.
 */
function isOn({ id }: Readonly<DeploymentRow>, deployment: string | undefined): boolean {
  return deployment === undefined || deployment === id;
}
