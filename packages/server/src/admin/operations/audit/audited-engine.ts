/** Wraps the engine for one operator's requests, so that every change is stored with an audit entry. */

import type { DocumentChange, ApplyOutcome, RecordBody } from "@holdfast/engine";
import type { AuditEntry } from "@holdfast/protocol";

import { auditEntryWrite, type EngineAccess } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../access/operator-auth.ts";
import type { AuditLog } from "./audit-log.ts";
import { toAuditActionFields } from "./audit-text.ts";

const unwrapped = new WeakMap<EngineAccess, EngineAccess>();

/** Returns the engine for the additional records of a request that already has an audit entry. */
export function unauditedEngine(engine: EngineAccess): EngineAccess {
  return unwrapped.get(engine) ?? engine;
}

/** `onDone` is called when a change is durable. */
export function auditedEngine(
  engine: EngineAccess,
  audit: AuditLog,
  operator: OperatorInfo,
  onDone: (entry: AuditEntry) => void,
): EngineAccess {
  const entryFor = (body: RecordBody): AuditEntry | undefined => {
    const text = toAuditActionFields(engine.tables, body);
    return text === undefined ? undefined : audit.entryOf(operator, text);
  };
  const withEntry = (
    entry: AuditEntry | undefined,
    documents: readonly DocumentChange[] | undefined,
  ): readonly DocumentChange[] | undefined =>
    entry === undefined ? documents : [...(documents ?? []), auditEntryWrite(entry)];
  const notify = (entry: AuditEntry | undefined, outcome: ApplyOutcome): void => {
    if (entry !== undefined && outcome.ok && outcome.detail?.unchanged !== true) onDone(entry);
  };
  const audited: Pick<EngineAccess, "propose" | "submit"> = {
    propose: async (body, documents) => {
      const entry = entryFor(body);
      const outcome = await engine.propose(body, withEntry(entry, documents));
      notify(entry, outcome);
      return outcome;
    },
    submit: (body, done, urgency, documents) => {
      const entry = entryFor(body);
      const onOutcome = (outcome: ApplyOutcome): void => {
        notify(entry, outcome);
        done(outcome);
      };
      engine.submit(body, onOutcome, urgency, withEntry(entry, documents));
    },
  };
  const wrapped = new Proxy(engine, {
    get: (target, name) => {
      if (name === "propose" || name === "submit") return audited[name];
      const member: unknown = Reflect.get(target, name, target);
      return typeof member === "function" ? (member.bind(target) as unknown) : member;
    },
  });
  unwrapped.set(wrapped, engine);
  return wrapped;
}
