/** Finds the one invocation that a command reports on or waits for. Commands that change invocations do not use this. */
import type { Client } from "@holdfast/client";
import { escapeLine, type InvocationFilter, type InvocationSummary } from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import { stringFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import { CALL_SELECTOR_HELP, ID_PREFIX, parseCallAddress } from "./selection.ts";

export const INVOCATION_ARGUMENT_HELP = `${CALL_SELECTOR_HELP}; a workflow's key means its run, and any other address its newest invocation`;

export const addressScopeFlag = { scope: stringFlag("SCOPE", "scope in which to look up an address") };

type Lookup = {
  readonly client: Client;
  readonly out: CliOutput;
  /** Excludes the invocations in all other scopes. */
  readonly scope?: string | undefined;
  /** The scope to choose if a workflow's key has runs in several scopes. Default: no scope. */
  readonly preferredScope?: string | undefined;
};

type WorkflowKey = { readonly service: string; readonly key: string; readonly handler: string };

/** Returns the given id, the id of a workflow's run, or the id of the newest invocation at the given address. */
export async function resolveInvocationArgument(provided: string, lookup: Lookup): Promise<string> {
  if (provided.startsWith(ID_PREFIX)) return provided;
  const { filter, info } = await parseCallAddress(provided, lookup.client);
  const handler = info?.handlers.find(({ kind }) => kind === "run")?.name;
  if (info === undefined || handler === undefined)
    return useNewest(provided, await newestTwo(filter, lookup), lookup);

  const [service, key] = [info.name, provided.slice(provided.indexOf("/") + 1)];
  const run = await findWorkflowRun({ service, key, handler }, lookup);
  if (filter.handler === undefined) {
    if (run !== undefined) return run;
    throw new CliError("invocation-not-found", `Workflow "${service}" has no run for the key "${key}"`, {
      exitCode: ExitCode.notFound,
      hint: `The run has not been started, or is no longer retained. To select a call of another handler, use ${provided}/HANDLER.`,
    });
  }
  // The address ends with the name of a handler, but so can a key.
  const calls = await newestTwo(filter, lookup);
  if (run !== undefined && calls.every((id) => id === run)) return run;
  if (run !== undefined)
    lookup.out.note(
      escapeLine(`"${key}" is also a workflow's key. To select its run, use ${provided}/${handler}.`),
    );
  return useNewest(provided, calls, lookup);
}

async function newestTwo(filter: InvocationFilter, { client, scope }: Lookup): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const { id } of client.admin.invocations.each({ ...filter, ...scopeFilter(scope), limit: 2 }))
    if (found.push(id) === 2) break;
  return found;
}

function useNewest(provided: string, [newest, other]: readonly string[], { out }: Lookup): string {
  if (newest === undefined) {
    throw new CliError("invocation-not-found", `No invocation found for "${provided}"`, {
      exitCode: ExitCode.notFound,
      hint: `Specify an ${CALL_SELECTOR_HELP}. Run holdfast invocations list to see the retained invocations.`,
    });
  }
  if (other !== undefined)
    out.note(
      `Using ${newest}, the newest of several matches. Run holdfast invocations list to see the others.`,
    );
  return newest;
}

/** Returns the id of the key's current run. The same key in another scope is another workflow. */
async function findWorkflowRun(workflow: WorkflowKey, lookup: Lookup): Promise<string | undefined> {
  const { client, out, scope, preferredScope = scope } = lookup;
  const byScope = new Map<string | undefined, InvocationSummary>();
  for await (const run of eachRun(workflow, lookup)) {
    if (!byScope.has(run.scope)) byScope.set(run.scope, run);
    if (run.scope === preferredScope) break;
  }
  const [first, second] = byScope.values();
  if (first === undefined) return undefined;
  let run = byScope.get(preferredScope) ?? first;
  if (run.scope !== preferredScope && run.scope !== undefined) {
    const others =
      second === undefined ? "" : " The key has runs in several scopes. Select one with --scope.";
    out.note(escapeLine(`Using ${run.id}, the run in the scope "${run.scope}".${others}`));
  }
  // A restart can have the same creation time as its original, and then be listed after it.
  while (run.restartedAs !== undefined) run = await client.admin.invocations.get(run.restartedAs);
  return run.id;
}

/** Yields the runs, newest first. */
async function* eachRun(
  { service, key, handler }: WorkflowKey,
  { client: { admin }, scope }: Lookup,
): AsyncGenerator<InvocationSummary, void, void> {
  const filter = { service, key, ...scopeFilter(scope) };
  let isFound = false;
  for await (const run of admin.invocations.each({ ...filter, handler })) {
    isFound = true;
    yield run;
  }
  if (isFound) return;
  // The run handler may have had another name. This search is slower, because it reads every call of the key.
  for await (const call of admin.invocations.each(filter)) if (call.isWorkflowRun === true) yield call;
}

function scopeFilter(scope: string | undefined): InvocationFilter {
  return scope === undefined ? {} : { scope };
}
