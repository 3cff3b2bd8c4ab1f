import { HANDLER_RULE_PREFIX } from "@holdfast/protocol";
import { formValue, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";

export function LimitRuleTargetFields(): JSX.Element {
  return (
    <div class="rule-fields rule-names">
      <label>
        Scope
        <TextInput placeholder="For example, tenant-1 or *" name="pattern" />
      </label>
      <label>
        Or handler (all callers)
        <TextInput placeholder="For example, mail/* or mail/send" name="handler" />
      </label>
    </div>
  );
}

export function readLimitRulePatternField(event: SubmitEvent): string {
  const [scope, handler] = [formValue(event, "pattern"), formValue(event, "handler")];
  if ((scope === "") === (handler === "")) throw new Error("Enter either a scope or a handler.");
  return scope === "" ? HANDLER_RULE_PREFIX + handler : scope;
}
