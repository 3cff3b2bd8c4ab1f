import type {
  InvocationActionRequest,
  InvocationActionResponse,
  RestartFrom,
  RestartStep,
} from "@holdfast/protocol";

import { usageError } from "../../cli-error.ts";
import { defineCommand, type Command, type Context } from "../../command.ts";
import { act, actionOptions } from "../../invocations/act.ts";
import { ADDRESS_HELP } from "../../invocations/selection.ts";
import { parseJson } from "../../shared/json-input.ts";
import { readIndex } from "../../shared/read-option.ts";

export const restart: Command = defineCommand({
  description:
    "Starts a new invocation with the same input; the old one keeps its outcome. The new one does everything again, or with --from " +
    "only a part. Of a workflow it is the next run, with the same state and promises. If you restart several, those are skipped " +
    "that another one of them calls again, those that were restarted before, and those that were cancelled or killed.",
  args: [{ name: "invocation", help: ADDRESS_HELP, optional: true, many: true }],
  options: {
    from: {
      type: "string",
      value: "N|failed|all-failed",
      help: "keep the journal up to command N, as numbered by describe; failed: keep what has succeeded, and do what is missing; all-failed: also repeat the failures after which the handler went on",
    },
    edit: {
      type: "string",
      value: "N=JSON",
      help: "keep the journal up to command N, and go on as if that had returned this value",
    },
    on: {
      type: "string",
      value: "DEPLOYMENT",
      help: "deployment to run on: latest (default), keep (the old one), or an id",
    },
    repeat: { type: "boolean", help: "do not skip those whose work would then be done twice" },
    "include-cancelled": { type: "boolean", help: "do not skip those that were cancelled or killed" },
    ...actionOptions,
  },
  examples: [
    { line: "holdfast invocations restart inv_1bcDe", help: "again, from the beginning" },
    {
      line: "holdfast invocations restart deploy --result failure --after 1h --from failed",
      help: "everything that failed in the last hour, each from its failed step",
    },
    {
      line: `holdfast invocations restart inv_1bcDe --edit 3='{"ok":true}'`,
      help: "from command 3 on, with another result for it",
    },
  ],
  run: (context) => {
    const { on, from, repeat, "include-cancelled": includeCancelled } = context.options;
    const fromCommand: RestartFrom | undefined =
      from === "failed" || from === "all-failed" ? from : readIndex(from, "--from");
    const result = readEdit(context.options.edit, context);
    if (fromCommand !== undefined && result !== undefined)
      throw usageError("--edit N keeps the journal up to command N: leave out --from");
    const request = {
      ...(on === undefined ? {} : { deployment: on }),
      ...(fromCommand === undefined ? {} : { fromCommand }),
    };
    const one = { ...request, ...(result === undefined ? {} : { result }) };
    return act(
      {
        name: "restart",
        past: "restarted",
        unchanged: "was already restarted",
        appliesTo: ["completed"],
        request: {
          ...request,
          ...(repeat ? { repeat } : {}),
          ...(includeCancelled ? { includeCancelled } : {}),
        },
        perform: (invocations, id) => invocations.restart(id, one),
        caution: async (invocations, id, isDryRun) =>
          planText(await invocations.restart(id, { ...one, dryRun: true }), isDryRun),
      },
      context,
    );
  },
});

function readEdit(
  edit: string | undefined,
  { args }: Pick<Context, "args">,
): InvocationActionRequest["result"] {
  if (edit === undefined) return undefined;
  const [, number, text = ""] = /^(\d{1,15})=(.*)$/s.exec(edit) ?? [];
  if (number === undefined) {
    throw usageError(`--edit "${edit}" is not N=JSON`, {
      hint: `Give the number of a command, as shown by describe, and its new result: --edit 3='{"ok":true}'.`,
    });
  }
  const [id = "", other] = args;
  if (other !== undefined || !id.startsWith("inv_"))
    throw usageError("--edit changes one invocation: give its id, and no other");
  return { command: Number(number), value: parseJson(text, `result of command ${number}`) };
}

const SHOWN_MAX = 10;

/** What would be done. Unless in a dry run, only if something that has succeeded would be repeated. */
function planText({ reason, plan }: InvocationActionResponse, isDryRun: boolean): readonly string[] {
  if (plan === undefined) return [];
  const { kept, keptCount, again, againCount } = plan;
  if (!isDryRun && !again.some(({ succeeded }) => succeeded)) return [];
  return [
    ...(reason === undefined
      ? []
      : [`Begins ${plan.fromCommand === 0 ? "at the input" : "again"}: ${reason}`]),
    ...stepLines("Kept:", kept, keptCount),
    ...stepLines("Done again:", again, againCount),
  ];
}

function stepLines(title: string, steps: readonly RestartStep[], count: number): readonly string[] {
  if (count === 0) return [];
  const lines = steps
    .slice(0, SHOWN_MAX)
    .map(
      ({ commandIndex, type, name, detail, failure }) =>
        `  ${commandIndex}  ${detail ?? `${type} ${name ?? ""}`}${failure === undefined ? "" : `  failed: ${failure}`}`,
    );
  return [title, ...lines, ...(count > lines.length ? [`  … and ${count - lines.length} more`] : [])];
}
