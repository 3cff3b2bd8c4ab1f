import { HANDLER_RULE_PREFIX } from "@holdfast/protocol";
import { fieldValue, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";

export function RuleTargetFields(): JSX.Element {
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

export function readRulePattern(event: SubmitEvent): string {
  const [scope, handler] = [fieldValue(event, "pattern"), fieldValue(event, "handler")];
  if ((scope === "") === (handler === "")) throw new Error("Enter either a scope or a handler.");
  return scope === "" ? HANDLER_RULE_PREFIX + handler : scope;
}
