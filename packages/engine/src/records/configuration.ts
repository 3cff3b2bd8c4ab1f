/**
 * Applies the records that change deployments, service options, tag paths and limit rules. With several partitions, only the
 * coordinator accepts them. It sends each accepted change to the other partitions, which apply the changes in the same order.
 */
import { assert, must } from "../assert.ts";
import { BinaryWriter } from "../codec/binary.ts";
import { decodeRecords, encodeRecord } from "../codec/record-codec.ts";
import type { ApplyOutcome } from "../effect.ts";
import type { ConfigurationRecord } from "../log-record.ts";
import type { ConfigureMessage } from "../partition-rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { removeDeployment, updateDeployment } from "./change-deployment.ts";
import { changeLimitRules } from "./change-limit-rules.ts";
import { configureService, setTagPaths } from "./configure-service.ts";
import { registerDeployment } from "./register-deployment.ts";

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

export function applyConfigureMessage(context: ApplyContext, { bytes }: ConfigureMessage): void {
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
  switch (record.kind) {
    case "register-deployment":
      return registerDeployment(context, record);
    case "remove-deployment":
      return removeDeployment(context, record);
    case "update-deployment":
      return updateDeployment(context, record);
    case "configure-service":
      return configureService(context, record);
    case "set-tag-paths":
      return setTagPaths(context, record);
    case "change-limit-rules":
      return changeLimitRules(context, record);
  }
}
