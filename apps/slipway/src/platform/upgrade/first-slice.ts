/** What the Slipway of commit 8fc2ad8 kept in its engine, and the handlers that read it. */

import { object, shared, type SharedContext } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";

export interface OldDeployment {
  readonly deployment: string;
  readonly app: string;
  readonly host: string;
  /** Where the source was taken from. */
  readonly directory: string;
  /** Counts the deployments of an application from 1. */
  readonly number: number;
  readonly createdAt: number;
  /** "live": it has been live at some time. "open": it was under way. */
  readonly status: "open" | "live" | "failed" | "superseded";
  /** Digest of the source, once the deployment had ended. */
  readonly source?: string;
  /** Why it failed. */
  readonly reason?: string;
}

export interface OldSwitch {
  readonly version: number;
  readonly kind: "deploy" | "roll back" | "undo";
  readonly from?: string;
  readonly to?: string;
  readonly at: number;
}

/** A host name. */
export interface OldDomain {
  readonly live?: string;
  readonly version: number;
  /** The highest number that was ever live, of those that have not failed. */
  readonly newest: number;
  /** What it may lead to. `removal`: the call that was to remove it. */
  readonly candidates: readonly { readonly deployment: string; readonly removal?: string }[];
  /** The latest switches, oldest first. */
  readonly history: readonly OldSwitch[];
}

/** What a region was to run. */
export interface OldInstance {
  readonly deployment: string;
  readonly artifact: string;
  readonly start: string;
}

export interface FirstSlice {
  /** Oldest first. */
  readonly deployments: readonly OldDeployment[];
  /** Number of the latest deployment, by application. */
  readonly counters: Readonly<Record<string, number>>;
  readonly domains: ReadonlyMap<string, OldDomain>;
  readonly instances: readonly OldInstance[];
}

const SERVICES: readonly string[] = ["deploy", "domain", "region", "catalogue", "cleanup"];
const REGIONS = ["fra", "iad"];
const NOTHING: OldDomain = { version: 0, newest: 0, candidates: [], history: [] };

const read = <Value>(name: string, otherwise: Value) =>
  shared({}, async (ctx: SharedContext): Promise<Value> => (await ctx.state.get<Value>(name)) ?? otherwise);

const catalogue = object("catalogue", {
  deployments: read<FirstSlice["deployments"]>("deployments", []),
  counters: read<FirstSlice["counters"]>("counters", {}),
});
const domain = object("domain", { read: read("domain", NOTHING) });
const region = object("region", {
  desired: read<{ readonly instances: readonly OldInstance[] }>("desired", { instances: [] }),
});

/**
 * Reads everything, and ends all calls that nobody serves any more. These are not part of what is read, so this can be repeated. From
 * the first time on, the engine's directory has a format that the old program refuses.
 */
export async function takeOver(directory: string): Promise<FirstSlice> {
  const engine = await Holdfast.open({
    dir: directory,
    services: [catalogue, domain, region],
    // Of the format, which is meant to change, and of calls without a handler, which end here.
    log: () => undefined,
    onWarning: () => undefined,
  });
  try {
    for await (const { id, service, status } of engine.list()) {
      if (status !== "completed" && SERVICES.includes(service)) await engine.handle(id).act("kill");
    }
    const deployments = await engine.call(catalogue.deployments, "all");
    const hosts = [...new Set(deployments.map(({ host }) => host))];
    const domains = hosts.map(async (host) => [host, await engine.call(domain.read, host)] as const);
    const desired = REGIONS.map((name) => engine.call(region.desired, name));
    return {
      deployments,
      counters: await engine.call(catalogue.counters, "all"),
      domains: new Map(await Promise.all(domains)),
      instances: (await Promise.all(desired)).flatMap(({ instances }) => instances),
    };
  } finally {
    await engine.close();
  }
}
