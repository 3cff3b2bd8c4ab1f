import { formatLine, type RegisterDeploymentResponse } from "@holdfast/protocol";

import { changeOptions, type Command, defineCommand, stringOption } from "../../command.ts";
import type { Output } from "../../output/output.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { showServiceChanges } from "../../shared/deployment-view.ts";
import { readHeaders, readPairs } from "../../shared/read-option.ts";
import { checkAndRegister } from "../../shared/registration-check.ts";

const CODE_NOTE =
  "The server compares handlers and their options, not code. Any new code at this URL is already in use, including by " +
  "in-flight invocations. To keep them on the old code, give each version its own URL.";

export const register: Command = defineCommand({
  description:
    "Discovers the services at the URL and replays in-flight invocations against their code. New invocations of these services are routed " +
    'to the URL. In-flight invocations stay on their deployment, unless they are compatible and their handler has versioning "newest". Registering the same ' +
    "URL again has no effect, so it is safe in a startup script. To return to an older deployment, use deployments activate.",
  args: [{ name: "url", help: "URL on which the SDK's serve() listens, e.g. http://localhost:9080" }],
  options: {
    release: stringOption("NAME", "name of the release, such as a version or Git commit"),
    force: { type: "boolean", short: "f", help: "replace the existing registration for this URL" },
    breaking: { type: "boolean", help: "allow removing handlers and changing the kind of a service" },
    "dry-run": { type: "boolean", help: "show the changes without applying them" },
    header: {
      type: "string",
      value: "NAME:VALUE",
      multiple: true,
      help: "send this header with every request to the deployment",
    },
    metadata: {
      type: "string",
      value: "NAME=VALUE",
      multiple: true,
      help: "metadata to store with the deployment",
    },
    "no-check": { type: "boolean", help: "skip the replay check of in-flight invocations" },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast deployments register http://localhost:9080", help: "register a local service" },
    { line: "holdfast deployments register http://shop-v43:9080 --dry-run", help: "preview the changes" },
    {
      line: "holdfast deployments register https://shop-v43.internal --release v43",
      help: "use a separate URL for each version",
    },
  ],
  async run({ args, options, out, environment }) {
    const headers = readHeaders(options.header);
    const metadata = readPairs(options.metadata, "--metadata");
    const { admin } = connectClient(options, environment);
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
      : checkAndRegister(admin, request, out));
    out.result(response, () => show(response, args[0] ?? "", out));
  },
});

function show(response: RegisterDeploymentResponse, url: string, out: Output): void {
  const { deployment, created, replaced, dryRun, changes } = response;
  const isSame = !created && replaced !== true && changes.every(({ change }) => change === "unchanged");
  const what = isSame ? "Already registered" : dryRun ? "Would register" : "Registered";
  const id = deployment === undefined ? "" : ` as ${deployment.id}`;
  out.print(`${what}: ${formatLine(url)}${id}`);
  if (!dryRun && deployment?.release !== undefined) out.print(`Release: ${deployment.release}`);
  showServiceChanges(response, out);
  if (isSame && changes.every(({ warnings }) => warnings.length === 0)) out.print(CODE_NOTE);
}
