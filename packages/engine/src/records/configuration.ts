/**
 * Applies the records that change deployments, service options, tag paths and limit rules. With several partitions, only the
 * coordinator accepts them. It sends each accepted change to the other partitions, which apply the changes in the same order.
 */
import { TAGS_MAX, type TagJsonPath } from "@holdfast/protocol";

import { assert, must } from "../assert.ts";
import { BinaryWriter } from "../codec/binary.ts";
import { decodeRecords, encodeRecord } from "../codec/record-codec.ts";
import type { ApplyOutcome } from "../effect.ts";
import type {
  RemoveDeploymentRecord,
  UpdateDeploymentRecord,
  ConfigureServiceRecord,
  SetTagPathsRecord,
  ConfigurationRecord,
} from "../log-record.ts";
import type { PartitionConfigMessage } from "../partition-rows.ts";
import type { DeploymentRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { resetBreaker } from "../rules/deployments/circuit-breaker.ts";
import { toStoredManifest, findDeploymentByUrl, nextRevisions } from "../rules/deployments/deployments.ts";
import { recordReleases } from "../rules/deployments/releases.ts";
import { pruneStops, recordRenames } from "../rules/deployments/routing-facts.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import type { Tables } from "../tables/tables.ts";
import { applyChangeLimitRules } from "./change-limit-rules.ts";
import { applyRegisterDeployment } from "./register-deployment.ts";
import { applyRetireService } from "./retire-service.ts";

export function changeConfiguration(context: ApplyContext, record: ConfigurationRecord): ApplyOutcome {
  const { partitions } = context.tables;
  if (!partitions.isCoordinator)
    return rejectRecord("request-invalid", "Only partition 0 accepts configuration changes");
  const outcome = applyChange(context, record);
  const isDryRun = record.kind === "register-deployment" && record.dryRun;
  if (partitions.placement === undefined || !outcome.ok || isDryRun) return outcome;
  partitions.countConfigChange();
  const writer = new BinaryWriter();
  encodeRecord(writer, { at: context.at, body: forOtherPartitions(record) });
  const bytes = writer.take();
  for (const to of partitions.others) sendToPartition(context, to, { kind: "configure", bytes });
  return outcome;
}

export function applyCoordinatorConfigChange(context: ApplyContext, { bytes }: PartitionConfigMessage): void {
  const { body } = must(decodeRecords(bytes)[0], "record of a configuration change");
  const outcome = applyChange(context, body as ConfigurationRecord);
  assert(outcome.ok, `this partition rejects the change ${body.kind}, which the coordinator accepted`);
  context.tables.partitions.countConfigChange();
}

/** Removes the parts of a change that depend on the coordinator's own invocations. */
function forOtherPartitions(record: ConfigurationRecord): ConfigurationRecord {
  if (record.kind === "remove-deployment") return { ...record, force: true };
  if (record.kind !== "change-limit-rules") return record;
  return { ...record, changes: record.changes.map(({ running: _running, ...change }) => change) };
}

function applyChange(context: ApplyContext, record: ConfigurationRecord): ApplyOutcome {
  const outcome = dispatchChange(context, record);
  pruneStops(context.tables);
  return outcome;
}

function dispatchChange(context: ApplyContext, record: ConfigurationRecord): ApplyOutcome {
  switch (record.kind) {
    case "register-deployment":
      return applyRegisterDeployment(context, record);
    case "remove-deployment":
      return applyRemoveDeployment(context, record);
    case "update-deployment":
      return applyUpdateDeployment(context, record);
    case "configure-service":
      return configureService(context, record);
    case "retire-service":
      return applyRetireService(context, record);
    case "set-tag-paths":
      return setTagPaths(context, record);
    case "change-limit-rules":
      return applyChangeLimitRules(context, record);
  }
}

// Sets the options and tag paths of a service, which override those of its deployment.

/**
 * Sets the overrides on the service's newest revision. They are not carried over to a newer revision, and they are dropped
 * if the deployment is replaced. Running attempts keep the options that they started with.
 */
function configureService(context: ApplyContext, record: ConfigureServiceRecord): ApplyOutcome {
  const { tables } = context;
  const { service: name, options } = record;
  const service = tables.service(name);
  if (service === undefined) return rejectRecord("service-not-found", `Service "${name}" is not registered`);
  if (options.workflowRetentionMs !== undefined && service.manifest.kind !== "workflow") {
    return rejectRecord("request-invalid", `"${name}" is not a workflow, so it has no workflowRetention`);
  }
  const row = tables.deployments.edit(service.deployment);
  const before = Object.hasOwn(row.overrides, name) ? row.overrides[name] : {};
  const others = Object.entries(row.overrides).filter(([other]) => other !== name);
  row.overrides = Object.fromEntries([...others, [name, { ...before, ...options }]]);
  tables.refreshServices();
  return { ok: true };
}

/** Sets and removes the paths that extract tags from inputs. They apply only to invocations created afterward. */
export function setTagPaths(
  { tables }: ApplyContext,
  { service, handler, paths }: SetTagPathsRecord,
): ApplyOutcome {
  const isChanged = (each: TagJsonPath): boolean =>
    each.service === service && each.handler === handler && Object.hasOwn(paths, each.name);
  const added = Object.entries(paths).flatMap(([name, path]) =>
    path === null ? [] : [{ service, ...(handler === undefined ? {} : { handler }), name, path }],
  );
  const before = tables.tagPaths.filter(isChanged);
  if (before.length === added.length && before.every(({ name, path }) => paths[name] === path))
    return NO_OP_RESULT;
  const all = [...tables.tagPaths.filter((each) => !isChanged(each)), ...added];
  const names = new Set(all.filter((each) => each.service === service).map(({ name }) => name));
  if (names.size > TAGS_MAX) {
    const message = `"${service}" would have ${names.size} operator-defined tags, but the limit is ${TAGS_MAX}: delete one first`;
    return rejectRecord("request-invalid", message);
  }
  tables.setTagPaths(all);
  return { ok: true };
}

// Updates and removes registered deployments.

/**
 * Updates a deployment in place, for invocations that are pinned to it and cannot continue at its current address.
 * Existing services keep their revisions, so the update does not change which deployment is the newest.
 * A service that the deployment did not serve before gets a new revision. Running attempts end when their connection closes.
 */
export function applyUpdateDeployment(context: ApplyContext, record: UpdateDeploymentRecord): ApplyOutcome {
  const { tables } = context;
  const { id, url, headers } = record;
  const row = tables.deployments.get(id);
  if (row === undefined) return rejectRecord("deployment-not-found", `There is no deployment ${id}`);
  const other = findDeploymentByUrl(tables, url);
  if (other !== undefined && other.id !== id) {
    return rejectRecord(
      "deployment-changed",
      `${url} is already registered as ${other.id}, and two deployments cannot share an address`,
    );
  }
  const manifest = toStoredManifest(record.manifest);
  const servesTheSame = JSON.stringify(manifest.services) === JSON.stringify(row.manifest.services);
  const revisions = { ...nextRevisions(tables, manifest) };
  for (const { name } of manifest.services) {
    const known = Object.hasOwn(row.revisions, name) ? row.revisions[name] : undefined;
    if (known !== undefined) revisions[name] = known;
  }
  tables.deployments.delete(id);
  tables.deployments.insert(id, {
    ...row,
    url,
    headers,
    manifest,
    revisions,
    overrides: servesTheSame ? row.overrides : {},
  });
  recordRenames(tables, manifest.services);
  tables.refreshServices();
  recordReleases(context, { before: row, after: tables.deployments.get(id), cause: "replacement" });
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true, detail: { id } };
}

export function applyRemoveDeployment(context: ApplyContext, record: RemoveDeploymentRecord): ApplyOutcome {
  const { tables } = context;
  const row = tables.deployments.get(record.id);
  if (row === undefined) return rejectRecord("deployment-not-found", `There is no deployment ${record.id}`);
  const message = record.force ? undefined : describeUse(tables, row);
  if (message !== undefined) return rejectRecord("deployment-in-use", message);
  tables.deployments.delete(record.id);
  resetBreaker(context, record.id);
  tables.refreshServices();
  recordReleases(context, { before: row, after: undefined, cause: "removal" });
  context.effects.push({ kind: "deployments-changed" });
  return { ok: true };
}

/** The maximum number of services named in a message. */
const NAMES_MAX = 5;

/** Describes what uses a deployment, what removing it would cause, and what to do first. Returns undefined if it is unused. */
function describeUse(tables: Tables, { id, live }: Readonly<DeploymentRow>): string | undefined {
  const uses: string[] = [];
  const losses: string[] = [];
  const remedies: string[] = [];
  const served = tables.hasBehavior("protectCurrentDeployment")
    ? [...tables.services]
        .filter(([, { deployment, retiredAt }]) => deployment === id && retiredAt === undefined)
        .map(([name]) => name)
    : [];
  // Sort to keep the message deterministic. The order of `tables.services` depends on whether the tables were loaded from a
  // checkpoint.
  served.sort();
  if (served.length > 0) {
    const isElsewhere = (name: string): boolean => isServedByAnother(tables, id, name);
    const lost = served.filter((name) => !isElsewhere(name));
    const older = served.filter(isElsewhere);
    uses.push(`new calls to ${formatNames(served)} are routed to it`);
    if (lost.length > 0)
      losses.push(
        `calls to ${formatNames(lost)} would be rejected, and their pending invocations could not start`,
      );
    if (older.length > 0)
      losses.push(`calls to ${formatNames(older)} would be routed to an older deployment`);
    const alternative = tables.hasBehavior("routingFacts")
      ? ", or retire them with holdfast services retire"
      : "";
    remedies.push(`register another deployment for these services${alternative}`);
  }
  if (live > 0) {
    uses.push(`${live} in-flight ${live === 1 ? "invocation is" : "invocations are"} pinned to it`);
    losses.push(live === 1 ? "that invocation would be paused" : "those invocations would be paused");
    remedies.push("wait for it to drain or resume its invocations on another deployment");
  }
  if (uses.length === 0) return undefined;
  return `${id} is in use: ${uses.join(", and ")}. If it were removed, ${losses.join(", and ")}. First ${remedies.join(", then ")}. To remove it anyway, use force`;
}

function isServedByAnother(tables: Tables, id: string, service: string): boolean {
  for (const [other, row] of tables.deployments.loaded())
    if (other !== id && row?.manifest.services.some(({ name }) => name === service) === true) return true;
  return false;
}

function formatNames(names: readonly string[]): string {
  const formatted = names.slice(0, NAMES_MAX).map((name) => `"${name}"`);
  const others = names.length - formatted.length;
  return others === 0 ? formatted.join(", ") : `${formatted.join(", ")} and ${others} more`;
}
