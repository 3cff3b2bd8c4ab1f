/** The command that resumes and restarts the work that an outage or a bug has stopped. */
import type { Client } from "@holdfast/client";
import {
  type RepairAnswers,
  type RepairProgress,
  type RepairQuestion,
  type RepairReport,
  type RepairRequest,
  type RepairSelection,
} from "@holdfast/protocol";

import { CliError, usageError } from "../cli-error.ts";
import {
  type CliCommand,
  defineCommand,
  definedFields,
  listOption,
  mutationFlags,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { untilFinished } from "../invocations/bulk-run.ts";
import { parseTimeFlag } from "../invocations/filter-options.ts";
import {
  describeRepairWork,
  printQuestion,
  printRepairPlan,
  printRepairRemainder,
  printRepairResult,
} from "../invocations/repair-output.ts";
import { CALL_SELECTOR_HELP, readCallSelection } from "../invocations/selection.ts";
import type { CliOutput } from "../output/output.ts";

type Session = { readonly client: Client; readonly out: CliOutput };

const EXIT_CODES: Readonly<Record<RepairReport["outcome"], ExitCode>> = {
  complete: ExitCode.ok,
  "needs-answers": ExitCode.needsAnswers,
  incomplete: ExitCode.failed,
};

export const repair: CliCommand = defineCommand({
  description:
    "Resumes the invocations that an error has paused, retries those that are backing off, and restarts the failures that need " +
    "repair from their failed steps. The command needs IDs, a key, --incident or --since. It shows its plan first, and asks " +
    "wherever it could repeat or skip work. With --yes, it repairs the rest, lists the open questions, and exits with 6. " +
    "It exits with 1 if other work remains that needs you.",
  args: [{ name: "invocation", help: CALL_SELECTOR_HELP, optional: true, many: true }],
  options: {
    incident: stringFlag("ID", "repair the invocations of this incident"),
    since: stringFlag("TIME", "repair what has failed or paused since this time; 2h means that long ago"),
    until: stringFlag("TIME", "only invocations that failed or paused until this time"),
    service: stringFlag("NAME", "only invocations of this service"),
    handler: stringFlag("NAME", "only invocations of this handler"),
    key: stringFlag("KEY", "only invocations with this object or workflow key"),
    answer: listOption("QUESTION=ANSWER", "answer a question of the plan; repeatable"),
    "dry-run": { type: "boolean", help: "show the plan, and change nothing" },
    yes: { type: "boolean", short: "y", help: "apply the plan without asking anything" },
    ...mutationFlags,
  },
  examples: [
    { line: "holdfast repair --since 2h", help: "repair everything after an outage" },
    { line: "holdfast repair deploy/web-42", help: "repair the workflow with the key web-42" },
    { line: "holdfast repair shop --since 2h --dry-run", help: "show what one service needs" },
  ],
  async run({ args, options, out, client }) {
    const session = { client, out };
    const given = parseAnswers(options.answer);
    const selection = await readSelection(args, options, session);
    let plan = await makePlan(session, { ...selection, answers: given, dryRun: true });
    rejectInvalidAnswers(plan.repair, given);
    const asks = out.isInteractive && !options.yes && !options["dry-run"];
    if (!out.isJson) printRepairPlan(plan, out);
    if (asks && plan.repair.undecided > 0) {
      plan = await askQuestions(session, plan);
      out.heading("With your answers:");
      printRepairPlan(plan, out);
    }
    const flags = definedFields({ "admin-url": options["admin-url"], because: options.because });
    if (options["dry-run"] || plan.done === 0) {
      out.result(plan, () => printRepairRemainder(plan, out, flags));
      return EXIT_CODES[plan.repair.outcome];
    }
    if (!options.yes && !(await out.confirm(`${describeRepairWork(plan.repair, "plan")}?`)))
      return ExitCode.failed;
    const result = await run(session, { plan: plan.id });
    out.result(result, () => {
      out.print();
      printRepairResult(result, out, flags, plan);
    });
    return result.stopped === undefined ? EXIT_CODES[result.repair.outcome] : ExitCode.failed;
  },
});

function parseAnswers(texts: readonly string[]): RepairAnswers {
  const answers = new Map<string, string>();
  for (const text of texts) {
    const [question = "", answer = "", extra] = text.split("=");
    if (question === "" || answer === "" || extra !== undefined)
      throw usageError(`--answer "${text}" must have the form QUESTION=ANSWER`, {
        hint: "To list the questions and their answers, use --dry-run.",
      });
    if ((answers.get(question) ?? answer) !== answer)
      throw usageError(`The question ${question} has two different answers`);
    answers.set(question, answer);
  }
  return Object.fromEntries(answers);
}

async function readSelection(
  args: readonly string[],
  options: Readonly<
    Record<"incident" | "since" | "until" | "service" | "handler" | "key", string | undefined>
  >,
  { client, out: { now } }: Session,
): Promise<RepairSelection> {
  const { incident, since, until, service, handler, key } = options;
  const named = await readCallSelection(args, { service, handler, key }, { client, now });
  const selection: RepairSelection = {
    ...(named.kind === "ids" ? { ids: named.ids } : named.filter),
    ...definedFields({
      incident,
      since: since === undefined ? undefined : parseTimeFlag(since, "--since", now),
      until: until === undefined ? undefined : parseTimeFlag(until, "--until", now),
    }),
  };
  if ((selection.ids ?? incident ?? since ?? (selection.service && selection.key)) === undefined)
    throw usageError("A repair needs IDs, a key, an incident or a period", {
      hint: "For example: holdfast repair --since 2h",
    });
  return selection;
}

async function run({ client, out }: Session, request: RepairRequest): Promise<RepairProgress> {
  return (await untilFinished(client, out, await client.admin.invocations.repair(request))) as RepairProgress;
}

async function makePlan(session: Session, request: RepairRequest): Promise<RepairProgress> {
  const plan = await run(session, request);
  if (plan.stopped === undefined) return plan;
  throw new CliError("repair-stopped", `The repair could not be planned: ${plan.stopped}`, {
    exitCode: ExitCode.failed,
    hint: "Nothing was changed.",
  });
}

function rejectInvalidAnswers({ invalidAnswers: [id], questions }: RepairReport, given: RepairAnswers): void {
  if (id === undefined) return;
  const values = questions.find((question) => question.id === id)?.answers.map(({ value }) => value);
  if (values !== undefined)
    throw usageError(`"${given[id]}" is not an answer to the question ${id}`, {
      hint: `Nothing was changed. Valid answers: ${values.join(", ")}.`,
    });
  throw usageError(`None of the selected invocations has the question ${id}`, {
    hint: "Nothing was changed. To list the questions, run the command with --dry-run and without this answer.",
  });
}

/** Revises the plan after each answer, because an answer can raise or remove other questions. */
async function askQuestions(session: Session, first: RepairProgress): Promise<RepairProgress> {
  const asked = new Set<string>();
  const revise = ({ id }: RepairProgress, answers: RepairAnswers): Promise<RepairProgress> =>
    makePlan(session, { plan: id, answers, dryRun: true });
  for (let plan = first; ;) {
    const { questions, answers, invalidAnswers } = plan.repair;
    const question = questions.find(({ id, answer }) => answer === undefined && !asked.has(id));
    if (question !== undefined) {
      asked.add(question.id);
      const answer = await askQuestion(question, session.out);
      if (answer !== undefined) plan = await revise(plan, { ...answers, [question.id]: answer });
    } else if (invalidAnswers.length === 0) return plan;
    else {
      // The invocations of these questions have changed while the operator was answering.
      const valid = Object.entries(answers).filter(([id]) => !invalidAnswers.includes(id));
      plan = await revise(plan, Object.fromEntries(valid));
    }
  }
}

/** Returns undefined if the operator leaves the question open. */
async function askQuestion(question: RepairQuestion, out: CliOutput): Promise<string | undefined> {
  const values = question.answers.map(({ value }) => value);
  printQuestion(question, (line) => out.note(line));
  for (;;) {
    const answer = await out.ask(`Your answer (${values.join(", ")}), or Enter to decide later:`);
    if (answer === "" || values.includes(answer)) return answer || undefined;
  }
}
