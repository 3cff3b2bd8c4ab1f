/** Gives a stopped demo Slipway a past: spreads its deployments over the last day, and writes a matching traffic history. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { TrafficHistory } from "../../../../database/traffic-history.ts";
import {
  addToTrafficCounts,
  emptyTrafficCounts,
  TRAFFIC_SAMPLE_MS,
} from "../../../../model/traffic-counts.ts";
import type { ProjectView } from "../../../../operations/views.ts";
import { RotatingLog } from "../../../../processes/rotating-log.ts";
import { readAppLog } from "../../../../runtimes/local/log-reader.ts";
import { PROJECTS, type ProjectName } from "./projects.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** The age of the storefront's production deployments, by number. The third one is bad, and is rolled back. */
const STOREFRONT_AGES_MS = [27 * HOUR_MS, 7 * HOUR_MS, 200 * MINUTE_MS, 40 * MINUTE_MS];
const BAD_AGE_MS = 200 * MINUTE_MS;
const ROLLBACK_AGE_MS = 170 * MINUTE_MS;
const PREVIEW_AGE_MS = 20 * MINUTE_MS;
const OTHERS_AGE_MS = 28 * HOUR_MS;

/** Moves each deployment into the past, with its steps, traffic switches and build log. */
export function backdate(data: string): void {
  using database = new DatabaseSync(join(data, "slipway.db"));
  const deployments = database
    .prepare(
      `SELECT d.id, d.number, e.name AS environment, p.name AS project FROM deployment d
       JOIN environment e ON e.id = d.environment_id JOIN project p ON p.id = e.project_id`,
    )
    .all();
  const move = (table: string, columns: readonly string[], where: string, id: string, ms: number): void => {
    const changes = columns.map((column) => `${column} = ${column} - ${ms}`).join(", ");
    database.prepare(`UPDATE ${table} SET ${changes} WHERE ${where} = ?`).run(id);
  };
  for (const { number, environment, project, ...row } of deployments) {
    const id = String(row["id"]);
    const own = project === "storefront" ? STOREFRONT_AGES_MS[Number(number) - 1] : undefined;
    const ms = environment === "production" ? (own ?? OTHERS_AGE_MS) : PREVIEW_AGE_MS;
    move("deployment", ["created_at", "ended_at", "live_at"], "id", id, ms);
    move("step", ["begun_at", "ended_at"], "deployment_id", id, ms);
    move("activation", ["at"], "kind = 'deploy' AND to_id", id, ms);
    moveLog(join(data, "deployments", id), ms);
  }
  move("activation", ["at"], "kind", "rollback", ROLLBACK_AGE_MS);
  // The first version last went live with the rollback.
  const rollback = database.prepare("SELECT to_id, at FROM activation WHERE kind = 'rollback'").get();
  database
    .prepare("UPDATE deployment SET live_at = ? WHERE id = ?")
    .run(Number(rollback?.["at"]), String(rollback?.["to_id"]));
}

function moveLog(directory: string, ms: number): void {
  const path = join(directory, "build.log");
  const { lines } = readAppLog(path, 1_000);
  rmSync(path, { force: true });
  const log = new RotatingLog(path);
  for (const { text, at } of lines) log.write(Buffer.from(`${text}\n`), at && at - ms);
  log.close();
}

/** The share of the peak traffic at a given age. Traffic peaks now, and was lowest twelve hours ago. */
function loadAt(ageMs: number): number {
  return 0.6 + 0.4 * Math.cos((2 * Math.PI * ageMs) / DAY_MS);
}

/** Writes 26 hours of traffic for each production environment. */
export function writeTraffic(data: string, projects: readonly ProjectView[]): void {
  const history = new TrafficHistory(join(data, "traffic.db"), (message) => {
    throw new Error(message);
  });
  const now = Date.now();
  for (const { name, environments } of projects) {
    const { rate, ms } = PROJECTS[name as ProjectName];
    const environment = environments.find((each) => each.name === "production")?.id ?? "";
    const samples = [];
    for (let at = now - (now % TRAFFIC_SAMPLE_MS) - 26 * HOUR_MS; at <= now; at += TRAFFIC_SAMPLE_MS) {
      const ageMs = now - at;
      const isBad = name === "storefront" && ageMs < BAD_AGE_MS && ageMs > ROLLBACK_AGE_MS;
      const sample = { environment, at, ...emptyTrafficCounts() };
      const waves = 1 + 0.08 * Math.sin(at / 400_000) + 0.05 * Math.sin(at / 1_700_000);
      const seconds = Math.min(TRAFFIC_SAMPLE_MS, ageMs) / 1_000;
      const count = Math.floor(
        rate * seconds * loadAt(ageMs) * waves * (0.85 + 0.3 * Math.random()) + Math.random(),
      );
      const errorRate = isBad ? 0.14 : name === "storefront" ? 0.004 : 0.0003;
      for (let index = 0; index < count; index++) {
        const chance = Math.random();
        const status = chance < errorRate ? 500 : chance > 0.975 ? 404 : 200;
        const spread =
          Math.exp(1.1 * (Math.random() + Math.random() + Math.random() - 1.5)) + 5 * Math.random() ** 40;
        addToTrafficCounts(
          sample,
          status,
          ms * spread * waves * (0.75 + 0.25 * loadAt(ageMs)) * (isBad ? 4 : 1),
        );
      }
      if (count > 0) samples.push(sample);
    }
    history.add(samples, now);
  }
  history.close();
}
