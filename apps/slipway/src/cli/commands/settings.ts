import { readFileSync } from "node:fs";
import { resolve } from "node:path";

import type { Command } from "commander";

import { reasonOf } from "../../model/error-reason.ts";
import type { CertificateState } from "../../model/interfaces/certificates.ts";
import { ALL_PREVIEWS, PRODUCTION } from "../../model/production.ts";
import type { DomainView } from "../../operations/domains.ts";
import type { VariableChange } from "../../operations/variables.ts";
import { UsageError } from "../../platform/config.ts";
import { certificateProblems } from "../../text/certificate-words.ts";
import { formatWhen } from "../../text/elapsed.ts";
import { formatTable } from "../../text/table.ts";
import type { PlaceName } from "../../web/api/client.ts";
import { readSecret, textOf } from "../ask.ts";
import type { CommandContext } from "../command-context.ts";
import type { Runner } from "../runner.ts";
import { findPlace, onlyOne } from "../target.ts";

interface PlaceOptions {
  readonly project?: string;
  readonly env?: string;
}

interface OwnerOptions extends PlaceOptions {
  readonly previews?: boolean;
}

const SECRET = "(secret)";

/** Adds the commands for an environment's variables and domains. */
export function addSettings(program: Command, run: Runner): void {
  addVariables(program, run);
  const domain = program.command("domain").description("Manage custom domains.");
  withPlace(domain.command("add").argument("<host>"))
    .description(
      "Route a domain to an application. Its DNS records must point to this machine. Run the command again to request a missing certificate immediately.",
    )
    .action(
      run(async (context, host: string, options: PlaceOptions) => {
        const added = await context.client.addDomain(await placeOf(context, options), host);
        context.answer(added, () => `Added ${added.host}.${httpsNote(added)}`);
      }),
    );
  withPlace(domain.command("list"))
    .description("List an application's custom domains and their certificates.")
    .action(
      run(async (context, options: PlaceOptions) => {
        const domains = await context.client.domains(await placeOf(context, options));
        context.answer(domains, () => domainTable(context, domains));
      }),
    );
  withPlace(domain.command("remove").argument("<host>"))
    .description("Remove a custom domain.")
    .action(
      run(async (context, host: string, options: PlaceOptions) => {
        await context.client.removeDomain(await placeOf(context, options), host);
        context.answer({ removed: host }, () => `Removed ${host}.`);
      }),
    );
}

function domainTable({ caller }: CommandContext, domains: readonly DomainView[]): string {
  if (domains.length === 0) return "No custom domains.";
  const now = Date.now();
  const rows = domains.map(({ host, certificate }) => [host, httpsText(certificate, now)]);
  const problems = certificateProblems(domains, now).map((line) => `\n${line}`);
  return [formatTable(["HOST", "HTTPS"], rows, caller.terminal), ...problems].join("\n");
}

function httpsText(certificate: CertificateState | undefined, now: number): string {
  if (certificate === undefined) return "off: start Slipway with --tls-port";
  const { issuer, validUntil, problem } = certificate;
  if (issuer !== undefined && validUntil !== undefined)
    return `issued by ${issuer}, expires ${formatWhen(validUntil, now)}`;
  return problem === undefined ? "certificate pending" : "no certificate";
}

function httpsNote({ certificate }: DomainView): string {
  if (certificate === undefined || certificate.issuer !== undefined) return "";
  const { problem, hint } = certificate;
  return problem === undefined ? " A certificate has been requested." : ` No certificate: ${problem} ${hint}`;
}

function addVariables(program: Command, run: Runner): void {
  const env = program
    .command("env")
    .description("Manage environment variables. Changes apply to the next deployment.");
  withOwner(
    env
      .command("set")
      .argument("<name>", "NAME=value, or NAME to read the value from a prompt or standard input"),
  )
    .option("--plain", "store the value as plain text instead of as a secret; env list shows it")
    .description(
      "Set a variable. You can do this before the first deployment. To keep the value out of your shell history, enter it at the prompt or pipe it in.",
    )
    .action(
      run(
        async (context, word: string, { plain, ...options }: OwnerOptions & { readonly plain?: boolean }) => {
          const end = word.indexOf("=");
          const name = end === -1 ? word : word.slice(0, end);
          const place = await ownerOf(context, options);
          const value = end === -1 ? await readSecret(context.caller, name) : word.slice(end + 1);
          answerChange(
            context,
            await context.client.setVariable(place, name, { value, isSecret: plain !== true }),
          );
        },
      ),
    );
  withOwner(env.command("list"))
    .description("List variables and their values. Secret values are hidden.")
    .action(
      run(async (context, options: OwnerOptions) => {
        const variables = await context.client.variables(await ownerOf(context, options));
        const rows = variables.map((each) => [
          each.isInherited === true ? `${each.name} (all previews)` : each.name,
          each.value ?? SECRET,
          formatWhen(each.changedAt, Date.now()),
        ]);
        context.answer(variables, () =>
          rows.length === 0
            ? "No variables."
            : formatTable(["NAME", "VALUE", "CHANGED"], rows, context.caller.terminal),
        );
      }),
    );
  withOwner(env.command("unset").argument("<name>"))
    .description("Remove a variable.")
    .action(
      run(async (context, name: string, options: OwnerOptions) => {
        answerChange(context, await context.client.removeVariable(await ownerOf(context, options), name));
      }),
    );
  addImport(env, run);
}

function addImport(env: Command, run: Runner): void {
  withOwner(env.command("import").argument("[file]", "file to import, such as .env; default: standard input"))
    .option("--plain", "store the values as plain text instead of as secrets; env list shows them")
    .description(
      "Import all variables from a file atomically. Variables that Slipway sets, such as PORT, are skipped.",
    )
    .action(
      run(
        async (
          context,
          path: string | undefined,
          { plain, ...options }: OwnerOptions & { readonly plain?: boolean },
        ) => {
          const file =
            path === undefined
              ? await readSecret(context.caller, "the file")
              : textOf(context.caller, readFile(context, path));
          const place = await ownerOf(context, options);
          answerChange(
            context,
            await context.client.importVariables(place, { file, isSecret: plain !== true }),
          );
        },
      ),
    );
}

function withPlace(command: Command): Command {
  return command
    .option("--project <name>", "project name; optional if there is only one project")
    .option("--env <name>", "environment; default: production");
}

async function placeOf(context: CommandContext, { project, env }: PlaceOptions): Promise<PlaceName> {
  return (await findPlace(context, project, env)).place;
}

function withOwner(command: Command): Command {
  return withPlace(command).option("--previews", "apply to all current and future previews of the project");
}

/** Returns the project and environment that own the variables. Neither has to exist yet. */
async function ownerOf(
  { client }: CommandContext,
  { project, env, previews }: OwnerOptions,
): Promise<PlaceName> {
  if (previews === true && env !== undefined)
    throw new UsageError("--env and --previews cannot be used together.");
  const environment = previews === true ? ALL_PREVIEWS : (env ?? PRODUCTION);
  if (project !== undefined) return { project, environment };
  const projects = await client.projects();
  if (projects.length === 0)
    throw new UsageError("Nothing has been deployed. Specify the project: --project NAME");
  return { project: onlyOne(projects).name, environment };
}

function readFile({ caller }: CommandContext, path: string): Uint8Array {
  try {
    return readFileSync(resolve(caller.folder, path));
  } catch (error) {
    throw new UsageError(`${path} cannot be read: ${reasonOf(error)}`);
  }
}

function answerChange(context: CommandContext, change: VariableChange): void {
  const names = change.changed.length === 0 ? "" : `${change.changed.join(", ")}. `;
  context.answer(change, () => `${names}${change.note}`);
}
