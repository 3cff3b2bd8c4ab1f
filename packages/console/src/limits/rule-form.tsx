/** Sets or removes one rule, with the version that was read: nobody's change is lost. */
import { HoldfastClientError, type LimitRuleInfo, type LimitRuleRequest } from "@holdfast/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { useSession } from "../frame/session.ts";
import { fieldOf } from "../parts/form-field.ts";
import { Problem, useWork } from "../parts/use-work.tsx";

type RuleFormProps = {
  /** Undefined for one that does not exist. */
  readonly rule?: LimitRuleInfo;
  readonly onDone: (said: string) => void;
  readonly onLeave: () => void;
};

export function RuleForm({ rule: first, onDone, onLeave }: RuleFormProps): JSX.Element {
  const { admin } = useSession();
  /** As it was read last. */
  const [rule, setRule] = useState(first);
  const { isBusy, problem, submitting } = useWork();

  const submit = submitting(async (event) => {
    const isRemoved = event.submitter?.getAttribute("value") === "remove";
    const pattern = first?.pattern ?? fieldOf(event, "pattern");
    const expectedVersion = rule?.version ?? 0;
    try {
      if (isRemoved) await admin.limitRules.delete(pattern, { expectedVersion });
      else await admin.limitRules.set({ ...ruleIn(event), pattern, expectedVersion });
      onDone(`${pattern} is ${isRemoved ? "removed" : "in force"}.`);
    } catch (error) {
      const isConflict = error instanceof HoldfastClientError && error.code === "limit-rule-conflict";
      if (!isConflict || first === undefined) throw error;
      const present = (await admin.limitRules.list()).find((each) => each.pattern === pattern);
      setRule(present);
      throw new Error(conflictWith(present), { cause: error });
    }
  });
  return (
    <form
      class="panel"
      aria-label={first === undefined ? "Add a rule" : `Change the rule ${first.pattern}`}
      onSubmit={submit}
    >
      <Fields rule={first} />
      <div class="actions">
        <button class="main" disabled={isBusy}>
          Save
        </button>
        {first !== undefined && (
          <button class="final" name="verb" value="remove" disabled={isBusy}>
            Remove the rule
          </button>
        )}
        <button type="button" onClick={onLeave}>
          Leave it
        </button>
      </div>
      <Problem text={problem} />
    </form>
  );
}

function Fields({ rule }: { readonly rule: LimitRuleInfo | undefined }): JSX.Element {
  return (
    <>
      {rule === undefined ? (
        <label>
          Scope <span>tenant-1, or with parts of a limit key: tenant-1/builds; * stands for any</span>
          <input name="pattern" required spellcheck={false} autocomplete="off" />
        </label>
      ) : (
        <h3>
          <code>{rule.pattern}</code>
        </h3>
      )}
      <label>
        How many run at once <span>any number if it is empty</span>
        <input name="concurrency" inputMode="numeric" autocomplete="off" defaultValue={rule?.concurrency} />
      </label>
      <label>
        What it is for <span>may be left out</span>
        <input name="description" autocomplete="off" defaultValue={rule?.description} />
      </label>
      <label class="check">
        <input type="checkbox" name="disabled" value="yes" defaultChecked={rule?.disabled} /> Ignore it for
        now
      </label>
    </>
  );
}

function ruleIn(event: SubmitEvent): Omit<LimitRuleRequest, "pattern"> {
  const [concurrency, description] = [fieldOf(event, "concurrency"), fieldOf(event, "description")];
  if (!/^[1-9]\d{0,9}$|^$/.test(concurrency))
    throw new Error(`"${concurrency}" is no whole number from 1 on. Nothing stands for any number.`);
  return {
    ...(concurrency === "" ? {} : { concurrency: Number(concurrency) }),
    ...(description === "" ? {} : { description }),
    disabled: fieldOf(event, "disabled") !== "",
  };
}

function conflictWith(present: LimitRuleInfo | undefined): string {
  if (present === undefined) return "Somebody has removed the rule since you read it. Save creates it again.";
  const { concurrency, disabled } = present;
  const limit = concurrency === undefined ? "any number" : `${concurrency} at once`;
  const ignored = disabled ? ", and it is ignored" : "";
  return `Somebody has changed the rule since you read it: ${limit}${ignored}. Save replaces that with yours.`;
}
