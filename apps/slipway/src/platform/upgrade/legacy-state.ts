/** Describes the state that Slipway stored in its engine in release 0.1, and provides handlers that read it. */

import { object, shared, type SharedContext } from "@holdfast/sdk/v1";
import { Holdfast } from "@holdfast/server";

export interface LegacyDeployment {
  readonly deployment: string;
  readonly app: string;
  readonly host: string;
  readonly directory: string;
  /** The deployment's 1-based sequence number in its application. */
  readonly number: number;
  readonly createdAt: number;
  /** "live" means that the deployment was live at some time. "open" means that it was in flight. */
  readonly status: "open" | "live" | "failed" | "superseded";
  /** The digest of the source. Set once the deployment had finished. */
  readonly source?: string;
  readonly reason?: string;
}

export interface LegacyTrafficSwitch {
  readonly version: number;
  readonly kind: "deploy" | "roll back" | "undo";
  readonly from?: string;
  readonly to?: string;
  readonly at: number;
}

/** The state of a host name. */
export interface LegacyDomain {
  readonly live?: string;
  readonly version: number;
  /** The highest deployment number that was ever live, excluding failed deployments. */
  readonly newest: number;
  /** The deployments that the host name may route to. `removal` is the call that was scheduled to remove one. */
  readonly candidates: readonly { readonly deployment: string; readonly removal?: string }[];
  /** The latest switches, oldest first. */
  readonly history: readonly LegacyTrafficSwitch[];
}

export interface LegacyInstance {
  readonly deployment: string;
  readonly artifact: string;
  readonly start: string;
}

export interface LegacySlipwayState {
  /** The deployments, oldest first. */
  readonly deployments: readonly LegacyDeployment[];
  /** Number of the latest deployment, by application. */
  readonly counters: Readonly<Record<string, number>>;
  readonly domains: ReadonlyMap<string, LegacyDomain>;
  readonly instances: readonly LegacyInstance[];
}

const SERVICES: readonly string[] = ["deploy", "domain", "region", "catalogue", "cleanup"];
const REGIONS = ["fra", "iad"];
const NOTHING: LegacyDomain = { version: 0, newest: 0, candidates: [], history: [] };

const read = <Value>(name: string, otherwise: Value) =>
  shared({}, async (ctx: SharedContext): Promise<Value> => (await ctx.state.get<Value>(name)) ?? otherwise);

const catalogue = object("catalogue", {
  deployments: read<LegacySlipwayState["deployments"]>("deployments", []),
  counters: read<LegacySlipwayState["counters"]>("counters", {}),
});
const domain = object("domain", { read: read("domain", NOTHING) });
const region = object("region", {
  desired: read<{ readonly instances: readonly LegacyInstance[] }>("desired", { instances: [] }),
});

/**
 * Reads the old state, and kills all invocations whose handlers no longer exist. This is safe to repeat, because killing
 * those invocations does not change the state. The first call converts the engine's directory to a format that the old
 * Slipway version cannot open.
 */
export async function extractLegacySlipwayState(directory: string): Promise<LegacySlipwayState> {
  const engine = await Holdfast.open({
    dir: directory,
    services: [catalogue, domain, region],
    // Suppress the expected messages: the notice about the format change, and warnings about the invocations that are killed
    // below.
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
