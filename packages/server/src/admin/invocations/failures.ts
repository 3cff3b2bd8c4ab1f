/** `GET /invocations/failures` */

import type { DeploymentRow } from "@holdfast/engine";
import { DAY, withoutValues, type FailureGroupInfo, type FailureReport } from "@holdfast/protocol";
import type { FailureGroup, FoundFailures } from "@holdfast/storage";

import { iso } from "../../base/shown-time.ts";
import type { EngineAccess } from "../../engine/engine-access.ts";
import { instant, invalid } from "../../http/json-request.ts";
import { allDeployments } from "../deployments/deployment-lookup.ts";
import { readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { bringUpToDate } from "./invocation-counts.ts";
import { readQueryTags } from "./invocation-search.ts";

const PARTS = 24;
/** Invocations that are looked at. The store remembers what it has read, so this takes a tenth of a second from the second look on. */
const LOOKED_MAX = 50_000;

export async function getFailures(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine } = exchange;
  const query = readQuery(exchange, "after", "until", "service", "handler", "tags");
  const until = query.until === undefined ? engine.now() : instant(query.until, "until");
  const after = query.after === undefined ? until - DAY : instant(query.after, "after");
  if (after >= until) throw invalid('"after" must be before "until"', { field: "after" });
  const isUpToDate = await bringUpToDate(engine);
  const found = await engine.store.findFailures({
    ...(query.service === undefined ? {} : { service: query.service }),
    ...(query.handler === undefined ? {} : { handler: query.handler }),
    ...readQueryTags(query.tags),
    after,
    until,
    parts: PARTS,
    limit: LOOKED_MAX,
  });
  const deployments = allDeployments(engine.tables);
  const beginning = new Beginning(engine, deployments, found);
  const [last, before] = deployments;
  const body: FailureReport = {
    after: iso(after),
    until: iso(until),
    // The failures of one customer do not show with which deployment a failure began.
    items: found.groups.map((group) =>
      groupInfo(group, query.tags === undefined ? beginning.of(group) : undefined),
    ),
    ...(last === undefined || before === undefined
      ? {}
      : { lastDeployment: { id: last.id, at: iso(last.createdAt) } }),
    ...(found.completeFrom > after ? { completeSince: iso(found.completeFrom) } : {}),
    ...(isUpToDate ? {} : { isOld: true }),
  };
  return { body };
}

function groupInfo(group: FailureGroup, began: Readonly<DeploymentRow> | undefined): FailureGroupInfo {
  const { where, first, newest, deployments, ...same } = group;
  return {
    ...same,
    ...(where === "" ? {} : { where }),
    since: iso(first),
    newest: iso(newest),
    deployments: deployments
      .filter(({ id }) => id !== "")
      .toSorted((a, b) => a.first - b.first)
      .map(({ id, count, first: since }) => ({ id, count, since: iso(since) })),
    ...(began === undefined ? {} : { newWith: { id: began.id, at: iso(began.createdAt) } }),
  };
}

/** Finds the deployment with which a failure began. Says nothing unless the handler is known to have run without it before. */
class Beginning {
  readonly #deployments: ReadonlyArray<Readonly<DeploymentRow>>;
  readonly #completeFrom: number;
  /** Deployments on which a handler has ended invocations that are still kept. */
  readonly #ran = new Map<string, Set<string>>();
  /** Where a message of a handler occurred, at any command: with its journal, a failure loses the command. */
  readonly #seen = new Map<string, Set<string>>();

  constructor(
    { store }: EngineAccess,
    deployments: ReadonlyArray<Readonly<DeploymentRow>>,
    { groups, completeFrom }: FoundFailures,
  ) {
    this.#deployments = deployments;
    this.#completeFrom = completeFrom;
    for (const { service, handler, status, deployment } of store.countInvocations())
      if (status === "completed") add(this.#ran, `${service}/${handler}`, deployment);
    for (const group of groups) for (const { id } of group.deployments) add(this.#seen, messageOf(group), id);
  }

  of(group: FailureGroup): Readonly<DeploymentRow> | undefined {
    const { service, handler, first, byRequest } = group;
    if (byRequest === true) return undefined;
    const seen = this.#seen.get(messageOf(group)) ?? new Set();
    const serving = this.#deployments.filter(({ revisions }) => Object.hasOwn(revisions, service));
    const index = serving.findLastIndex(({ id }) => seen.has(id));
    const began = serving[index];
    if (began === undefined || first < began.createdAt || this.#completeFrom > began.createdAt)
      return undefined;
    const known = new Set(serving.map(({ id }) => id));
    // It also occurred on one that was removed.
    if ([...seen].some((id) => id !== "" && !known.has(id))) return undefined;
    const before = serving.slice(index + 1);
    const ran = this.#ran.get(`${service}/${handler}`);
    const isNewHandler = before.every(({ manifest }) => !hasHandler(manifest, service, handler));
    const wasFine = before.some(({ id }) => ran?.has(id) === true);
    return before.length > 0 && (isNewHandler || wasFine) ? began : undefined;
  }
}

function messageOf({ service, handler, message }: FailureGroup): string {
  return JSON.stringify([service, handler, withoutValues(message)]);
}

function hasHandler({ services }: DeploymentRow["manifest"], service: string, handler: string): boolean {
  return services.some(
    ({ name, handlers }) => name === service && handlers.some((own) => own.name === handler),
  );
}

function add(map: Map<string, Set<string>>, name: string, value: string): void {
  const known = map.get(name);
  if (known === undefined) map.set(name, new Set([value]));
  else known.add(value);
}
