import type { HealthInfo } from "@holdfast/protocol";

export type ServerProblem = HealthInfo["problems"][number];
