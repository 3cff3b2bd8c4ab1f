import type { Region } from "../model/interfaces/region.ts";
import type { Plan } from "../model/plan.ts";

export function regionNamed(regions: readonly Region[], name: string): Region {
  const region = regions.find((each) => each.name === name);
  if (region !== undefined) return region;
  const names = regions.map((each) => each.name).join(", ");
  throw new Error(`There is no region "${name}". There are: ${names}.`);
}

/** Whether the live version has to end before the one with that plan starts: as the plan says, else if it has written files. */
export async function hasToEndFirst(
  regions: readonly Region[],
  live: string,
  next: Plan | undefined,
): Promise<boolean> {
  return (
    next?.settings.keepsFiles ??
    (await Promise.all(regions.map((region) => region.keepsFiles(live)))).includes(true)
  );
}
