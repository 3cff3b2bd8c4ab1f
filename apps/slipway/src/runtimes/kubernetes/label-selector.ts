import { objectAtPath, objectsInArray } from "../../model/patch/kubernetes-patch.ts";
import type { JsonRecord } from "./resource-kinds.ts";

/** Returns whether the selector matches the labels. A missing selector matches nothing, and an empty one matches everything. */
export function matchesSelector(input: unknown, labels: JsonRecord): boolean {
  if (input === undefined || input === null) return false;
  const selector = input as JsonRecord;
  const holds = ({ key, operator, values }: JsonRecord): boolean => {
    const value = labels[String(key)];
    if (operator === "Exists" || operator === "DoesNotExist")
      return (value !== undefined) === (operator === "Exists");
    return includesAny(values, value) === (operator === "In");
  };
  return (
    Object.entries(objectAtPath(selector, "matchLabels")).every(([key, value]) => labels[key] === value) &&
    objectsInArray(selector["matchExpressions"]).every(holds)
  );
}

export function includesAny(list: unknown, ...values: readonly unknown[]): boolean {
  return Array.isArray(list) && values.some((value) => list.includes(value));
}
