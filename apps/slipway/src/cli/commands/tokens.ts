import type { Command } from "commander";

import { ROLES } from "../../model/roles.ts";
import { UsageError } from "../../platform/config.ts";
import { formatWhen } from "../../text/elapsed.ts";
import { formatTable } from "../../text/table.ts";
import type { Runner } from "../runner.ts";

/** Adds the commands that manage access tokens. */
export function addTokens(program: Command, run: Runner): void {
  const tokens = program.command("tokens").description("Tokens with which others use this Slipway.");
  tokens
    .command("create")
    .argument("<name>", "shown as the one who did what is done with it")
    .option("--role <role>", `what it allows: ${ROLES.join(", ")}`, "deploy")
    .option(
      "--project <name>",
      "limit the token to this project; repeat it for several; default: all projects",
      (name: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), name],
    )
    .description("Make a token, and print it. It is not shown again.")
    .action(
      run(
        async (
          context,
          name: string,
          options: { readonly role: string; readonly project?: readonly string[] },
        ) => {
          const role = ROLES.find((each) => each === options.role);
          if (role === undefined)
            throw new UsageError(`--role is "${options.role}"; it has to be one of ${ROLES.join(", ")}.`);
          const made = await context.client.createToken({
            name,
            role,
            ...(options.project && { projects: options.project }),
          });
          context.answer(made, () => made.token);
        },
      ),
    );
  tokens
    .command("list")
    .description("List the tokens with their roles, their last use and their projects.")
    .action(
      run(async (context) => {
        const found = await context.client.tokens();
        const now = Date.now();
        const rows = found.map(({ id, name, role, usedAt, projects }) => [
          id,
          name,
          role,
          usedAt === undefined ? "never" : formatWhen(usedAt, now),
          projects?.join(", ") ?? "(all)",
        ]);
        context.answer(found, () =>
          formatTable(["ID", "NAME", "ROLE", "USED", "PROJECTS"], rows, context.caller.terminal),
        );
      }),
    );
  tokens
    .command("remove")
    .argument("<id>")
    .description("Let nobody in with it any more.")
    .action(
      run(async (context, id: string) => {
        await context.client.removeToken(id);
        context.answer({ removed: id }, () => `${id} lets nobody in any more.`);
      }),
    );
}
