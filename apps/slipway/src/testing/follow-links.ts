/** Follows a link as an application would, through the fake regions and the fake edge proxy. */

import assert from "node:assert/strict";

import type { EdgeRoute } from "../model/interfaces/edge.ts";
import type { TestSlipway } from "./test-slipway.ts";

export function linkOf({ deps }: TestSlipway, deployment: string, variable: string): string {
  const value = deps.regions[0].specs.find((spec) => spec.deployment === deployment)?.variables?.[variable];
  assert.ok(value !== undefined, `${deployment} is not running with ${variable}`);
  return value;
}

export function findRoute({ deps }: TestSlipway, url: string): EdgeRoute | undefined {
  return [...deps.edge.routes.values()].find(({ port }) => String(port) === new URL(url).port);
}

export function reachedDeployment(world: TestSlipway, from: string, variable: string): string | undefined {
  return findRoute(world, linkOf(world, from, variable))?.deployment;
}
