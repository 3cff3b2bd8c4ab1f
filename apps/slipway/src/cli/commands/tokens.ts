import type { Command } from "commander";

import { ROLES } from "../../model/roles.ts";
import { UsageError } from "../../platform/config.ts";
import { formatRelative } from "../../text/format-time.ts";
import { formatTable } from "../../text/table.ts";
import type { CommandRunner } from "../command-context.ts";

type CreateOptions = { readonly role: string; readonly project?: readonly string[] };

/** Adds the commands that manage access tokens. */
export function addTokenCommands(program: Command, run: CommandRunner): void {
  const tokens = program.command("tokens").description("Manage access tokens.");
  tokens
    .command("create")
    .argument("<name>", "name that identifies the token in the audit log")
    .option("--role <role>", `role of the token: ${ROLES.join(", ")}`, "deploy")
    .option(
      "--project <name>",
      "limit the token to this project (repeatable); default: all projects",
      (name: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), name],
    )
    .description("Create a token and print it. The token is shown only once.")
    .action(
      run(async (context, name: string, options: CreateOptions) => {
        const role = ROLES.find((each) => each === options.role);
        if (role === undefined)
          throw new UsageError(`--role must be one of ${ROLES.join(", ")}, but is "${options.role}".`);
        const made = await context.client.createToken({
          name,
          role,
          ...(options.project && { projects: options.project }),
        });
        context.result(made, () => made.token);
      }),
    );
  tokens
    .command("list")
    .description("List tokens with their role, last use and projects.")
    .action(
      run(async (context) => {
        const found = await context.client.tokens();
        const now = Date.now();
        const rows = found.map(({ id, name, role, usedAt, projects }) => [
          id,
          name,
          role,
          usedAt === undefined ? "never" : formatRelative(usedAt, now),
          projects?.join(", ") ?? "(all)",
        ]);
        context.result(found, () =>
          formatTable(["ID", "NAME", "ROLE", "USED", "PROJECTS"], rows, context.caller.terminal),
        );
      }),
    );
  tokens
    .command("remove")
    .argument("<id>")
    .description("Revoke a token.")
    .action(
      run(async (context, id: string) => {
        await context.client.removeToken(id);
        context.result({ removed: id }, () => `Revoked token ${id}.`);
      }),
    );
}
