/**
 * Applies the records that change deployments, service options, tag paths and limit rules. With several partitions, only the
 * coordinator accepts them. It sends each accepted change to the other partitions, which apply the changes in the same order.
 */
import { assert, must } from "../assert.ts";
import { BinaryWriter } from "../codec/binary.ts";
import { decodeRecords, encodeRecord } from "../codec/record-codec.ts";
import type { Outcome } from "../effect.ts";
import type { ConfigureMessage } from "../partition-rows.ts";
import type { ConfigurationRecord } from "../record.ts";
import type { Fold } from "../rules/fold.ts";
import { sendMessage } from "../rules/partition-outbox.ts";
import { changeLimitRules } from "./change-limit-rules.ts";
import { configureService } from "./configure-service.ts";
import { registerDeployment } from "./register-deployment.ts";
import { removeDeployment } from "./remove-deployment.ts";
import { setTagPaths } from "./set-tag-paths.ts";
import { updateDeployment } from "./update-deployment.ts";

export function changeConfiguration(fold: Fold, record: ConfigurationRecord): Outcome {
  const { partitions } = fold.tables;
  if (!partitions.isCoordinator)
    return { ok: false, code: "request-invalid", message: "Only partition 0 accepts configuration changes" };
  const outcome = applyChange(fold, record);
  const isDryRun = record.kind === "register-deployment" && record.dryRun;
  if (partitions.placement === undefined || !outcome.ok || isDryRun) return outcome;
  partitions.countConfigChange();
  const writer = new BinaryWriter();
  encodeRecord(writer, { at: fold.at, body: forOtherPartitions(record) });
  const bytes = writer.take();
  for (const to of partitions.others) sendMessage(fold, to, { kind: "configure", bytes });
  return outcome;
}

export function followConfiguration(fold: Fold, { bytes }: ConfigureMessage): void {
  const { body } = must(decodeRecords(bytes)[0], "record of a configuration change");
  const outcome = applyChange(fold, body as ConfigurationRecord);
  assert(outcome.ok, `this partition rejects the change ${body.kind}, which the coordinator accepted`);
  fold.tables.partitions.countConfigChange();
}

/** Removes the parts of a change that depend on the coordinator's own invocations. */
function forOtherPartitions(record: ConfigurationRecord): ConfigurationRecord {
  if (record.kind === "remove-deployment") return { ...record, force: true };
  if (record.kind !== "change-limit-rules") return record;
  return { ...record, changes: record.changes.map(({ running: _running, ...change }) => change) };
}

function applyChange(fold: Fold, record: ConfigurationRecord): Outcome {
  switch (record.kind) {
    case "register-deployment":
      return registerDeployment(fold, record);
    case "remove-deployment":
      return removeDeployment(fold, record);
    case "update-deployment":
      return updateDeployment(fold, record);
    case "configure-service":
      return configureService(fold, record);
    case "set-tag-paths":
      return setTagPaths(fold, record);
    case "change-limit-rules":
      return changeLimitRules(fold, record);
  }
}
