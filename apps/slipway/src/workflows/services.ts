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

export function defineServices(deps: Dependencies): Services {
  return {
    deployment: defineDeployment(deps),
    environment: defineEnvironment(deps),
    project: defineProject(deps),
    request: defineRequest(deps),
    retirement: defineRetirement(deps),
  };
}

export function servablesOf(services: Services): readonly Servable[] {
  const { deployment, environment, project, request, retirement } = services;
  return [deployment, environment, project, request, retirement];
}
