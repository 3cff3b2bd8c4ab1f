/** Decides how soon the batch that contains a record must be appended. */

import type { ApplyResult, Tables } from "@holdfast/engine";

import type { AppendScheduling, RecordUrgency } from "./batcher.ts";

export function appendScheduling(
  { partitions }: Tables,
  { outcome, effects }: ApplyResult,
  urgency: RecordUrgency,
): AppendScheduling {
  // The caller of a rejected or existing call is waiting for this outcome.
  if (urgency === "urgent" || !outcome.ok || outcome.detail?.existed !== false) return "urgent";
  // The record has only queued a call.
  if (effects.length === 0) return "deferrable";
  // With several partitions, most calls are forwarded, and arrive one at a time from different processes.
  return partitions.placement === undefined ? "urgent" : "joining";
}
