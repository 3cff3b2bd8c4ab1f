import { shownLine, type RegisterDeploymentResponse } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import type { Output } from "../../output/output.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { showChanges } from "../../shared/deployment-view.ts";
import { readHeaders, readPairs } from "../../shared/read-option.ts";
import { registerChecked } from "../../shared/registration-check.ts";

const CODE_NOTE =
  "The server compares handlers and their options, not code. If the code at this address is new, it is in use already, also for " +
  "invocations under way. To keep those on the old code, give each version an address of its own.";

export const register: Command = defineCommand({
  description:
    "Asks the address which services it serves, and replays the open invocations against that code. New invocations of these services " +
    'go there. Open ones stay on their deployment, unless they fit and their handler has versioning "newest". Registering the same ' +
    "address again changes nothing, so a start script can do it each time. To go back to an older deployment, activate it.",
  args: [{ name: "url", help: "address at which the SDK's serve() listens, e.g. http://localhost:9080" }],
  options: {
    release: { type: "string", value: "NAME", help: "name of the release, such as a version or Git commit" },
    force: { type: "boolean", short: "f", help: "replace what is registered for this address" },
    breaking: { type: "boolean", help: "allow handlers to disappear, and services to change their kind" },
    "dry-run": { type: "boolean", help: "show what would change, and change nothing" },
    header: {
      type: "string",
      value: "NAME:VALUE",
      multiple: true,
      help: "send this header with every request to the address",
    },
    metadata: {
      type: "string",
      value: "NAME=VALUE",
      multiple: true,
      help: "store this with the deployment",
    },
    "no-check": { type: "boolean", help: "do not replay the open invocations against this code first" },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast deployments register http://localhost:9080", help: "a service on this machine" },
    { line: "holdfast deployments register http://shop-v43:9080 --dry-run", help: "what would change?" },
    {
      line: "holdfast deployments register https://shop-v43.internal --release v43",
      help: "a separate address for each version",
    },
  ],
  async run({ args, options, out, environment }) {
    const headers = readHeaders(options.header);
    const metadata = readPairs(options.metadata, "--metadata");
    const { admin } = connectTo(options, environment);
    const request = {
      url: args[0] ?? "",
      ...(options.release === undefined ? {} : { release: options.release }),
      ...(options.force ? { force: true } : {}),
      ...(options.breaking ? { breaking: true } : {}),
      ...(options["dry-run"] ? { dryRun: true } : {}),
      ...(options.header.length > 0 ? { additionalHeaders: headers } : {}),
      ...(options.metadata.length > 0 ? { metadata } : {}),
    };
    const response = await (options["no-check"]
      ? admin.deployments.register(request)
      : registerChecked(admin, request, out));
    out.result(response, () => show(response, args[0] ?? "", out));
  },
});

function show(
  { deployment, created, replaced, dryRun, changes }: RegisterDeploymentResponse,
  url: string,
  out: Output,
): void {
  const isSame = !created && replaced !== true && changes.every(({ change }) => change === "unchanged");
  const what = isSame ? "Already registered" : dryRun ? "Would register" : "Registered";
  const id = deployment === undefined ? "" : ` as ${deployment.id}`;
  out.print(`${what}: ${shownLine(url)}${id}`);
  if (!dryRun && deployment?.release !== undefined) out.print(`Release: ${deployment.release}`);
  showChanges(changes, out);
  if (isSame && changes.every(({ warnings }) => warnings.length === 0)) out.print(CODE_NOTE);
}
