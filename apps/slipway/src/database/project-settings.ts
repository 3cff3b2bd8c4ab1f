import { DEFAULT_PROJECT_SETTINGS, type ProjectSettings } from "../model/project-settings.ts";
import type { DbReader, DbTransaction } from "./database.ts";
import { deleteRecord, getRecord, putRecord } from "./named-records.ts";

const PREFIX = "project-settings/";

export async function readProjectSettings(reader: DbReader, projectId: string): Promise<ProjectSettings> {
  return { ...DEFAULT_PROJECT_SETTINGS, ...(await getRecord<ProjectSettings>(reader, PREFIX + projectId)) };
}

export function saveProjectSettings(
  change: DbTransaction,
  projectId: string,
  settings: ProjectSettings,
): Promise<void> {
  return putRecord(change, PREFIX + projectId, settings);
}

export function deleteProjectSettings(change: DbTransaction, projectId: string): Promise<void> {
  return deleteRecord(change, PREFIX + projectId);
}
