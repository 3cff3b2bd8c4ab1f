/** Converts the stored name of an audited action, such as "roll back", to the past tense for display. */

const PAST_TENSES: ReadonlyMap<string, string> = new Map([
  ["acknowledge", "acknowledged"],
  ["backfill", "backfilled"],
  ["cancel", "cancelled"],
  ["change", "changed"],
  ["check", "checked"],
  ["clear", "cleared"],
  ["complete-step", "set a step result for"],
  ["configure", "configured"],
  ["create", "created"],
  ["delete", "deleted"],
  ["export", "exported"],
  ["hand", "handed"],
  ["kill", "killed"],
  ["make", "created"],
  ["move", "moved"],
  ["pause", "paused"],
  ["purge", "purged"],
  ["register", "registered"],
  ["reject", "rejected"],
  ["remove", "removed"],
  ["reschedule", "rescheduled"],
  ["resolve", "resolved"],
  ["restart", "restarted"],
  ["resume", "resumed"],
  ["roll", "rolled"],
  ["run", "ran"],
  ["send", "sent a call to"],
  ["test", "tested"],
  ["unacknowledge", "unacknowledged"],
  ["update", "updated"],
]);

/**
 * Returns the action in the past tense, worded so that the caller can append the action's target. An unknown verb is left
 * unchanged.
 */
export function actionText(action: string): string {
  const [verb = "", ...rest] = action.split(" ");
  // The name of a bulk action ends with "many", and its target is a filter.
  const isBulk = rest.at(-1) === "many";
  if (isBulk && verb === "stop") return `stopped the bulk ${rest[0]} of invocations matching`;
  return [PAST_TENSES.get(verb) ?? verb, ...(isBulk ? ["invocations matching"] : rest)].join(" ");
}
