/**
 * Models the records that change the configuration. With several partitions, only partition 0 accepts them. It sends each
 * accepted change to all other partitions, and every partition counts the changes that it has applied.
 */

import type { ApplyOutcomeDetail, RecordBody } from "@holdfast/engine";

import { startAttempt, startReady } from "./lifecycle.ts";
import { changeLimitRules } from "./limit-scheduling.ts";
import { otherPartitions, send } from "./links.ts";
import { Refused, type ModelState } from "./model-state.ts";
import { configure, register, remove, retire, update } from "./services.ts";

export type Detail = { [Field in keyof ApplyOutcomeDetail]: ApplyOutcomeDetail[Field] | undefined };

export function changeConfiguration(state: ModelState, change: RecordBody): Detail | void {
  if (state.placement === undefined) return applyChange(state, change);
  if (state.placement.partition !== 0) throw new Refused("request-invalid");
  const detail = applyChange(state, change);
  if (change.kind === "register-deployment" && change.dryRun) return detail;
  state.configVersion += 1;
  for (const to of otherPartitions(state)) send(state, to, { kind: "configure", change: forOthers(change) });
  return detail;
}

/** Applies a change that partition 0 has accepted. */
export function followConfiguration(state: ModelState, change: RecordBody): void {
  applyChange(state, change);
  state.configVersion += 1;
}

/** Adapts a change for the other partitions. They must not reject a removal, and they count their own running invocations. */
function forOthers(change: RecordBody): RecordBody {
  if (change.kind === "remove-deployment") return { ...change, force: true };
  if (change.kind !== "change-limit-rules") return change;
  return { ...change, changes: change.changes.map(({ running: _running, ...rest }) => rest) };
}

function applyChange(state: ModelState, change: RecordBody): Detail | void {
  switch (change.kind) {
    case "register-deployment":
      return register(state, change);
    case "remove-deployment":
      return remove(state, change);
    case "update-deployment":
      return update(state, change);
    case "retire-service":
      return retire(state, change.service, change.isRetired);
    case "configure-service":
      return configure(state, change);
    case "change-limit-rules": {
      const detail = changeLimitRules(state, change, (freed) => startAttempt(state, freed));
      startReady(state);
      return detail;
    }
    case "set-tag-paths":
      return;
    default:
      throw new Error(`A ${change.kind} record is not a configuration change`);
  }
}
