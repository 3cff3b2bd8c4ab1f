/** Fails an outdated invocation. See `state-validation.ts`. */
import type { Failure } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { codedFailure } from "../core/rejections.ts";
import { changedStateReads } from "../restarts/state-validation.ts";
import { completeInvocation } from "./completion.ts";

const NAMES_MAX = 10;
const NAME_LENGTH_MAX = 100;

/** The callees of kept calls are not cancelled, because the next restart waits for them again. */
export function failOutdatedRestart(context: ApplyContext, row: Invocation): void {
  const { invocations } = context.tables;
  const { id, source } = row;
  const isEdited = row.extras?.isEdited === true;
  setExtras(row, { isOutdated: true });
  if (source.kind === "restart") {
    setExtras(row, { partial: isEdited ? "edited" : "copy" });
    const events = invocations.get(source.id)?.events ?? [];
    if (events.some(({ kind, code }) => kind === "restarted" && code === id))
      setExtras(invocations.edit(source.id), { outdatedRestart: { id, isEdited } });
  }
  completeInvocation(context, row, { kind: "failure", failure: outdatedFailure(row, isEdited) });
}

function outdatedFailure(row: Readonly<Invocation>, isEdited: boolean): Failure {
  const { source } = row;
  const changed = changedStateReads(row);
  const names = changed
    .slice(0, NAMES_MAX)
    .map((name) => (name === "" ? "the set of keys" : JSON.stringify(name.slice(0, NAME_LENGTH_MAX))));
  if (changed.length > NAMES_MAX) names.push(`${changed.length - NAMES_MAX} more`);
  const remedy = isEdited ? `restart ${source.id} with the same edit and` : "restart with";
  const message =
    `The restart did not run, because state that the original invocation read has changed: ${names.join(", ")}. ` +
    `If the kept results do not depend on that state, ${remedy} --reread-state`;
  return codedFailure(409, "restart-unsafe", message);
}
