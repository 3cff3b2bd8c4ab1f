import type { MoveInvocationRecord } from "../log-record.ts";
import type { Tables } from "../tables/tables.ts";

/** Builds a move record that usually matches the current journal length and revision. `draw` ranges from 0 to 11. */
export function anyMove(tables: Tables, id: string, deployment: string, draw: number): MoveInvocationRecord {
  const row = tables.invocations.get(id);
  const revision = tables.deployments.get(deployment)?.revisions[row?.target.service ?? ""] ?? 0;
  return {
    kind: "move",
    id,
    deployment,
    revision: revision + Number(draw % 6 === 4),
    journalLength: (row?.journalLength ?? 0) + Number(draw % 6 === 5),
    resumes: draw >= 6,
  };
}
