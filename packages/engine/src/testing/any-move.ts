import type { MoveRecord } from "../record.ts";
import type { Tables } from "../tables/tables.ts";

/** A move that mostly names the invocation and the deployment as they are. `draw`: 0 to 11. */
export function anyMove(tables: Tables, id: string, deployment: string, draw: number): MoveRecord {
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
