/**
 * A form that sets or removes one rule. The request includes the rule's expected version, so that it cannot overwrite a
 * concurrent change.
 */
import { HoldfastClientError, type LimitRuleInfo, type LimitRuleOptions } from "@holdfast/client";
import { formatLimitRule, formatLimitPattern } from "@holdfast/protocol";
import { formValue, Form, TextInput, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession } from "../session/session.ts";
import { readLimitRulePatternField, LimitRuleTargetFields } from "./rule-target-fields.tsx";

type RuleFormProps = {
  /** The rule to edit. Undefined for a new rule. */
  readonly rule?: LimitRuleInfo;
  readonly onDone: (message: string) => void;
  readonly onCancel: () => void;
};

export function LimitRuleForm({ rule: first, onDone, onCancel }: RuleFormProps): JSX.Element {
  const { admin } = useSession();
  /** The rule as last read from the server. */
  const [rule, setRule] = useState(first);
  const { isBusy, problem, perform, submitting } = useAsyncAction();
  const { ask, dialog } = useConfirmation();

  /** Saves the rule, or removes it if `options` is undefined. */
  const apply = async (pattern: string, options?: ReturnType<typeof readRule>): Promise<void> => {
    const isRemoved = options === undefined;
    const expectedVersion = rule?.version ?? 0;
    try {
      if (isRemoved) await admin.limitRules.delete(pattern, { expectedVersion });
      else await admin.limitRules.set({ ...options, pattern, expectedVersion });
      onDone(`${isRemoved ? "Removed" : "Saved"} rule ${formatLimitPattern(pattern)}.`);
    } catch (error) {
      const isConflict = error instanceof HoldfastClientError && error.code === "limit-rule-conflict";
      if (!isConflict || first === undefined) throw error;
      const present = (await admin.limitRules.list()).find((each) => each.pattern === pattern);
      setRule(present);
      throw new Error(conflictText(present), { cause: error });
    }
  };
  const submit = submitting((event) =>
    apply(first?.pattern ?? readLimitRulePatternField(event), readRule(event, rule)),
  );
  const remove = ({ pattern }: LimitRuleInfo): void =>
    ask({
      title: `Remove the rule ${formatLimitPattern(pattern)}?`,
      text: "Calls that are waiting only for this rule start immediately.",
      yes: "Remove rule",
      onYes: () => void perform(() => apply(pattern)),
    });
  return (
    <>
      <Form
        class="panel"
        aria-label={first === undefined ? "Add a rule" : `Edit rule ${formatLimitPattern(first.pattern)}`}
        onSubmit={submit}
      >
        {first === undefined && <h2>Add a rule</h2>}
        <Fields rule={first} />
        <div class="actions">
          <button class="main" disabled={isBusy}>
            Save
          </button>
          {first !== undefined && (
            <button class="final" type="button" disabled={isBusy} onClick={() => remove(first)}>
              Remove rule…
            </button>
          )}
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        </div>
        <ErrorAlert text={problem} />
      </Form>
      {dialog}
    </>
  );
}

const NUMBERS = ["concurrency", "inFlight", "burst", "weight", "priority"];
const LIMITS = [
  ["concurrency", "Concurrency", "No limit; 0 pauses calls"],
  ["inFlight", "In flight", "For one handler only"],
  ["rate", "Rate", "For example, 100/1s or 5/m"],
] as const;
const ADVANCED = [
  ["burst", "Burst", "Simultaneous starts"],
  ["weight", "Weight", "Starts per round"],
  ["priority", "Call priority", "From -10 to 10"],
  ["expireAfter", "Calls expire after", "For example, 5m"],
  ["debounce", "Debounce (handlers only)", "For example, 5s"],
  ["debounceMax", "Maximum debounce", "For example, 1m"],
] as const;
const FIELDS = [...LIMITS, ...ADVANCED];

function Fields({ rule }: { readonly rule: LimitRuleInfo | undefined }): JSX.Element {
  const isPaused = rule?.afterPause !== undefined;
  const limits = isPaused ? rule.afterPause : rule;
  const inputOf = ([name, label, placeholder]: (typeof FIELDS)[number]): JSX.Element => (
    <label key={name}>
      {label}
      <TextInput name={name} placeholder={placeholder} defaultValue={limits?.[name]} />
    </label>
  );
  return (
    <>
      {rule === undefined ? (
        <LimitRuleTargetFields />
      ) : (
        <h3>
          <code>{formatLimitPattern(rule.pattern)}</code> {isPaused && "(applies when resumed)"}
        </h3>
      )}
      <div class="rule-fields">
        {LIMITS.map(inputOf)}
        <label>
          Description
          <input name="description" autocomplete="off" defaultValue={isPaused ? "" : rule?.description} />
        </label>
      </div>
      <details
        class="advanced"
        open={[
          ...ADVANCED.map(([name]) => limits?.[name]),
          limits?.singleton,
          limits?.unlimited,
          rule?.disabled,
        ].some(Boolean)}
      >
        <summary>Advanced options</summary>
        <div class="rule-fields">
          {ADVANCED.map(inputOf)}
          <label>
            Singleton (handlers only)
            <select name="singleton">
              <option value="">off</option>
              <option value="drop" selected={limits?.singleton === "drop"}>
                drop new calls
              </option>
              <option value="replace" selected={limits?.singleton === "replace"}>
                replace the running call
              </option>
            </select>
          </label>
        </div>
        <label class="check">
          <input type="checkbox" name="unlimited" value="yes" defaultChecked={limits?.unlimited} /> Do not
          inherit limits from less specific rules (implied if all fields are empty)
        </label>
        <label class="check">
          <input type="checkbox" name="disabled" value="yes" defaultChecked={rule?.disabled} /> Disable this
          rule
        </label>
      </details>
    </>
  );
}

/** Reads the rule from the form. The server validates the limits. */
function readRule(
  event: SubmitEvent,
  before: LimitRuleInfo | undefined,
): LimitRuleOptions & { readonly disabled: boolean } {
  const provided = [...FIELDS.map(([name]) => name), "singleton", "description"].flatMap((name) => {
    const text = formValue(event, name);
    if (text === "") return [];
    if (!NUMBERS.includes(name)) return [[name, text] as const];
    if (!/^-?\d{1,10}$/.test(text))
      throw new Error(`"${text}" is not an integer. For no limit, leave the field empty.`);
    return [[name, Number(text)] as readonly [string, string | number]];
  });
  const limits: LimitRuleOptions = Object.fromEntries(provided);
  return {
    ...limits,
    unlimited: formValue(event, "unlimited") !== "",
    refuse: before?.refuse === true && limits.concurrency === 0,
    disabled: formValue(event, "disabled") !== "",
  };
}

function conflictText(present: LimitRuleInfo | undefined): string {
  if (present === undefined) return "The rule was removed after you opened it. Save again to recreate it.";
  const ignored = present.disabled ? " (disabled)" : "";
  return `The rule was changed after you opened it, and is now: ${formatLimitRule(present)}${ignored}. Save again to overwrite it.`;
}
