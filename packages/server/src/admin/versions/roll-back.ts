/** `POST /services/{service}/roll-back`: leads new calls to an earlier deployment, and moves the open invocations that fit there. */

import { IN_PROCESS_SCHEME, type DeploymentRow, type Tables } from "@holdfast/engine";
import { HANDLER_RULE, HoldfastError, type RollBack } from "@holdfast/protocol";

import { iso } from "../../base/shown-time.ts";
import type { Code, EngineAccess } from "../../engine/engine-access.ts";
import { boolean, invalid, readFields, text } from "../../http/json-request.ts";
import { findService } from "../../ingress/addressing.ts";
import { refusalOf } from "../../ingress/outcome.ts";
import {
  allDeployments,
  deploymentsOf,
  requireDeployment,
  wholeDeploymentId,
} from "../deployments/deployment-lookup.ts";
import { discoverAgain } from "../deployments/deployment-reach.ts";
import { jsonOf, param, readQuery, type AdminAnswer, type AdminExchange } from "../exchange.ts";
import { countInvocations } from "../invocations/invocation-counts.ts";
import { description, pausesIn } from "../limit-rules.ts";
import { schedulesOfService } from "../schedules/left-running.ts";
import { failedSinceRelease } from "./failed-since-release.ts";
import type { Source } from "./roll-back-order.ts";
import { judgeBack } from "./roll-backs.ts";

type Row = Readonly<DeploymentRow>;

const FIELDS = {
  because: description,
  to: text,
  from: text,
  breaking: boolean,
  unchecked: boolean,
  dryRun: boolean,
};

export async function rollBackService(exchange: AdminExchange): Promise<AdminAnswer> {
  const { engine, operator, res } = exchange;
  const { tables } = engine;
  readQuery(exchange);
  const given = readFields(jsonOf(exchange), FIELDS);
  const { dryRun = false, breaking = false, unchecked = false } = given;
  const reason = (given.because ?? operator.reason ?? "").trim();
  if (!dryRun && reason === "") throw invalid('A roll back needs a reason: "because"', { field: "because" });
  const service = findService(tables, param(exchange, "service")).manifest.name;
  const { id } = targetOf(tables, service, given.to);
  const plan = await exchange.deployments.change(
    () => requireDeployment(tables, id),
    async (to) => {
      const code = { ...to, manifest: await manifestAt(engine, to, service) };
      return async () => {
        const sources = sourcesOf(tables, service, code, given.from);
        const { url, manifest, metadata, headers } = code;
        const record = {
          kind: "register-deployment",
          id,
          url,
          manifest,
          metadata,
          headers,
          force: true,
        } as const;
        const isBack = sources.every(({ wasBack }) => wasBack);
        const tried = isBack
          ? undefined
          : await engine.propose({ ...record, breaking: breaking || dryRun, dryRun: true });
        if (tried?.ok === false) throw refusalOf(tried, { url });
        const told = { to, code, sources, breaks: tried?.detail?.notes ?? [], undo: undoOf(tables, sources) };
        if (dryRun) return { ...told, order: undefined };
        const registration = isBack ? undefined : { ...record, breaking, dryRun: false };
        const wanted = { to: id, sources, unchecked };
        return {
          ...told,
          order: await exchange.rollBacks.begin(wanted, { ...operator, reason }, registration),
        };
      };
    },
  );
  const { to, code, sources, breaks, undo, order } = plan;
  const isOtherCode = JSON.stringify(code.manifest.services) !== JSON.stringify(to.manifest.services);
  if (order !== undefined && isOtherCode) exchange.settings.versions?.codeReplaced(id);
  const counting = notBegun(engine, sources);
  const [judged, queued] = await Promise.all([
    order === undefined
      ? judgeBack(engine, code, { sources, unchecked }, () => res.destroyed)
      : exchange.rollBacks.carryOut(order),
    counting,
  ]);
  const body: RollBack = {
    dryRun,
    to: { id, url: to.url, createdAt: iso(to.createdAt) },
    services: sources,
    breaks,
    warnings: [
      ...(isOtherCode ? [`The handlers at ${to.url} are not the same as when ${id} was registered.`] : []),
      ...leftBehind(tables, sources),
    ],
    ...judged,
    notBegun: queued,
    failed: await failedSinceRelease(engine, sources),
    pauses: sources.flatMap((source) => pausesIn(tables, `${HANDLER_RULE}${source.service}/`).pauses ?? []),
    undo,
  };
  return { body };
}

/** The deployments that serve it, in the order in which new calls last went to them: the present one first. */
function servingOf(tables: Tables, service: string): readonly Row[] {
  return deploymentsOf(tables, service).toSorted(
    (a, b) => (b.revisions[service] ?? 0) - (a.revisions[service] ?? 0),
  );
}

/** A second roll back leads neither to the broken deployment again nor further back, because two people may have the same idea. */
function targetOf(tables: Tables, service: string, wanted: string | undefined): Row {
  const [present, before] = servingOf(tables, service);
  if (present === undefined || before === undefined)
    throw new HoldfastError("no-earlier-deployment", { service });
  const usual = before.createdAt > present.createdAt ? present : before;
  const to = wanted === undefined ? usual : requireDeployment(tables, wanted);
  if (!Object.hasOwn(to.revisions, service))
    throw invalid(`${to.id} does not serve "${service}"`, { field: "to" });
  if (to.url.startsWith(IN_PROCESS_SCHEME))
    throw invalid(`${to.id} was served by the engine's own process: start that with the earlier code`, {
      field: "to",
    });
  return to;
}

async function manifestAt(engine: EngineAccess, to: Row, service: string): Promise<Code["manifest"]> {
  const { id, url } = to;
  const manifest = await discoverAgain(engine, to).catch((error: unknown) => {
    if (!(error instanceof HoldfastError) || error.code !== "deployment-unreachable") throw error;
    throw new HoldfastError(error.code, error.details, {
      hint:
        `Nothing was changed. Start the earlier version again; if it has another address now: holdfast deployments move ${id} URL. ` +
        `Until then, holdfast services pause ${service} --because TEXT stops the damage.`,
    });
  });
  if (manifest.services.some(({ name }) => name === service)) return manifest;
  throw invalid(`The handlers at ${url} no longer serve "${service}"`, { field: "to" });
}

/** A registration takes all services of a deployment. */
function sourcesOf(
  tables: Tables,
  service: string,
  to: Code,
  expected: string | undefined,
): readonly Source[] {
  const [present, before] = servingOf(tables, service);
  const wasBack = present?.id === to.id;
  const from = (wasBack ? before : present)?.id;
  if (from === undefined) throw new HoldfastError("no-earlier-deployment", { service });
  if (expected !== undefined && wholeDeploymentId(tables, expected) !== from)
    throw new HoldfastError(
      "deployment-contended",
      { url: to.url },
      { hint: `New calls of ${service} go to ${present?.id} now. Look at the roll back again.` },
    );
  const others = to.manifest.services.flatMap(({ name }): Source[] => {
    const [now, earlier] = name === service ? [] : servingOf(tables, name);
    if (now === undefined) return [];
    if (now.id !== to.id) return [{ service: name, from: now.id, wasBack: false }];
    // It went back with an earlier roll back, which may have left invocations behind.
    return wasBack && earlier?.id === from ? [{ service: name, from, wasBack }] : [];
  });
  return [{ service, from, wasBack }, ...others];
}

/** The oldest deployment first, so that each service ends where it was. */
function undoOf(tables: Tables, sources: readonly Source[]): RollBack["undo"] {
  return allDeployments(tables)
    .toReversed()
    .flatMap(({ id }) => {
      const source = sources.find(({ from }) => from === id);
      return source === undefined ? [] : [{ service: source.service, to: id }];
    });
}

function leftBehind(tables: Tables, sources: readonly Source[]): readonly string[] {
  return [...tables.services]
    .filter(
      ([name, { deployment }]) =>
        sources[0]?.from === deployment && !sources.some(({ service }) => service === name),
    )
    .flatMap(([name, { deployment }]) => [
      `The earlier deployment does not serve ${name}, which stays on ${deployment}.`,
      ...schedulesOfService(tables, name),
    ]);
}

async function notBegun(engine: EngineAccess, sources: readonly Source[]): Promise<number> {
  let sum = 0;
  for (const { service } of sources)
    await countInvocations(engine, { service, status: ["queued", "ready"] }, ({ deployment }, count) => {
      if (deployment === "") sum += count;
    });
  return sum;
}
