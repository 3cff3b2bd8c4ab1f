import type { Command } from "commander";

import type { Activation } from "../../database/activate.ts";
import { UNDER_WAY } from "../../model/deployment-status.ts";
import { UsageError } from "../../platform/config.ts";
import { environmentFlag } from "../../text/deployment-report.ts";
import type { CommandContext } from "../command-context.ts";
import type { Runner } from "../runner.ts";
import { findPlace, findTarget, sayWhatComesFirst } from "../target.ts";
import { answerBegun, watchDeployment } from "../watch-deployment.ts";

interface PlaceOptions {
  readonly env?: string;
}
interface ReasonOptions {
  readonly reason?: string;
}

const ENV = ["--env <name>", "another environment than production"] as const;
const REASON = ["--reason <text>", "for the history"] as const;

/** Commands that lead visitors to another deployment, and those that end or start one. */
export function addSwitches(program: Command, run: Runner): void {
  program
    .command("promote")
    .argument("<deployment>")
    .summary("make a deployment live")
    .description(
      "Lead the visitors of its environment to a deployment. If it has stopped, it is started first.",
    )
    .option(...REASON)
    .action(
      run(async (context, deployment: string, { reason }: ReasonOptions) => {
        await sayWhatComesFirst(context, { kind: "deployment", id: deployment });
        const made = await context.client.promote(deployment, reason === undefined ? {} : { reason });
        answerSwitch(context, made);
      }),
    );
  addRollback(program, run);
  program
    .command("cancel")
    .argument("[deployment]", "default: the one that is under way")
    .description("End a deployment that is under way. What is live goes on.")
    .action(
      run(async (context, word: string | undefined) => {
        const deployment = word ?? (await onlyOpen(context));
        await context.client.cancel(deployment);
        context.answer({ deployment, status: "cancelled" }, () => `${deployment} was cancelled.`);
      }),
    );
  program
    .command("redeploy")
    .argument("[deployment]", "or a project: what is live, or else its newest deployment")
    .option(...ENV)
    .option("--detach", "do not wait for the end")
    .description("Deploy the source of an earlier deployment once more, with today's variables.")
    .action(
      run(
        async (context, word: string | undefined, options: PlaceOptions & { readonly detach?: boolean }) => {
          const target = await findTarget(context, word, options.env);
          const earlier = target.kind === "deployment" ? target.id : (target.live ?? target.latest);
          if (earlier === undefined) throw new UsageError("Nothing has been deployed there yet.");
          const begun = await context.client.redeploy(earlier);
          return options.detach === true ? answerBegun(context, begun) : watchDeployment(context, begun);
        },
      ),
    );
  addStopAndWake(program, run);
}

function addRollback(program: Command, run: Runner): void {
  program
    .command("rollback")
    .argument("[project]", "default: the only one there is")
    .summary("go back to the version before")
    .description(
      "Lead visitors back to the deployment that was live before. What is deployed later goes live as usual.",
    )
    .option(...ENV)
    .option("--to <deployment>", "a certain earlier one")
    .option(...REASON)
    .action(
      run(
        async (
          context,
          word: string | undefined,
          options: PlaceOptions & ReasonOptions & { readonly to?: string },
        ) => {
          const { place, live } = await findPlace(context, word, options.env);
          await sayWhatComesFirst(context, { kind: "environment", place, live });
          const { to, reason } = options;
          const made = await context.client.rollBack(place, {
            ...(live === undefined ? {} : { seen: live }),
            ...(to === undefined ? {} : { to }),
            ...(reason === undefined ? {} : { reason }),
          });
          answerSwitch(context, made);
        },
      ),
    );
}

function addStopAndWake(program: Command, run: Runner): void {
  program
    .command("stop")
    .argument("[project]", "or a deployment")
    .option(...ENV)
    .description("Stop what is live. Its visitors are told so, until it is started again.")
    .action(
      run(async (context, word: string | undefined, { env }: PlaceOptions) => {
        const target = await findTarget(context, word, env);
        await sayWhatComesFirst(context, target);
        if (target.kind === "deployment") await context.client.stopDeployment(target.id);
        else await context.client.stop(target.place);
        const name = target.kind === "deployment" ? target.id : target.place.project;
        const wake = `wake ${name}${target.kind === "deployment" ? "" : environmentFlag(target.place.environment)}`;
        const isEmpty = target.kind === "environment" && target.live === undefined;
        context.answer({ stopped: name }, () =>
          isEmpty
            ? `Nothing was live in ${name}.`
            : `${name} has stopped. To start it again: ${context.command(wake)}`,
        );
      }),
    );
  program
    .command("wake")
    .argument("[project]", "or a deployment")
    .option(...ENV)
    .description("Start again what was stopped.")
    .action(
      run(async (context, word: string | undefined, { env }: PlaceOptions) => {
        const target = await findTarget(context, word, env);
        await sayWhatComesFirst(context, target);
        const made =
          target.kind === "deployment"
            ? await context.client.wakeDeployment(target.id)
            : await context.client.wake(target.place);
        context.answer(made, () => `${made.to} runs.`);
      }),
    );
}

function answerSwitch(context: CommandContext, made: Activation): void {
  const { outcome, from, to } = made;
  const instead = from === undefined ? "" : `, in place of ${from}`;
  const text: Readonly<Record<string, string>> = {
    switch: `${to} is live${instead}.`,
    confirm: `${to} is live, and newer deployments go live again.`,
  };
  context.answer(made, () => text[outcome] ?? `Nothing was changed: ${to} was live already.`);
}

async function onlyOpen({ client }: CommandContext): Promise<string> {
  const [first, second, ...more] = await client.deployments({ status: UNDER_WAY });
  if (first === undefined) throw new UsageError("No deployment is under way.");
  if (second === undefined) return first.id;
  throw new UsageError(`Which one? There are: ${[first, second, ...more].map(({ id }) => id).join(", ")}.`);
}
