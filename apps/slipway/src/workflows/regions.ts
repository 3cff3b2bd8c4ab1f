import type { Region } from "../model/interfaces/region.ts";

export function regionNamed(regions: readonly Region[], name: string): Region {
  const region = regions.find((each) => each.name === name);
  if (region !== undefined) return region;
  const names = regions.map((each) => each.name).join(", ");
  throw new Error(`There is no region "${name}". There are: ${names}.`);
}
