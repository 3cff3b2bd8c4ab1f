import type { Servable } from "@holdfast/sdk";

import type { Dependencies } from "./dependencies.ts";
import { defineDeployment } from "./deployment.ts";
import { defineEnvironment } from "./environment.ts";
import { defineProject } from "./project.ts";
import { defineRequest } from "./request.ts";
import { defineRetirement } from "./retirement.ts";

export interface Services {
  readonly deployment: ReturnType<typeof defineDeployment>;
  readonly environment: ReturnType<typeof defineEnvironment>;
  readonly project: ReturnType<typeof defineProject>;
  readonly request: ReturnType<typeof defineRequest>;
  readonly retirement: ReturnType<typeof defineRetirement>;
}

/** Defines Slipway's durable services on the given machine. */
export function defineServices(machine: Dependencies): Services {
  return {
    deployment: defineDeployment(machine),
    environment: defineEnvironment(machine),
    project: defineProject(machine),
    request: defineRequest(machine),
    retirement: defineRetirement(machine),
  };
}

export function servablesOf({
  deployment,
  environment,
  project,
  request,
  retirement,
}: Services): readonly Servable[] {
  return [deployment, environment, project, request, retirement];
}
