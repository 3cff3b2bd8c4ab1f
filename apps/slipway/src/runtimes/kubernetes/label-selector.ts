import { objectAt, objectItems } from "../../model/patch/cluster-patch.ts";
import type { JsonObject } from "./resource-kinds.ts";

/** Returns whether the selector matches the labels. A missing selector matches nothing, and an empty one matches everything. */
export function matchesSelector(input: unknown, labels: JsonObject): boolean {
  if (input === undefined || input === null) return false;
  const selector = input as JsonObject;
  const holds = ({ key, operator, values }: JsonObject): boolean => {
    const value = labels[String(key)];
    if (operator === "Exists" || operator === "DoesNotExist")
      return (value !== undefined) === (operator === "Exists");
    return includesAny(values, value) === (operator === "In");
  };
  return (
    Object.entries(objectAt(selector, "matchLabels")).every(([key, value]) => labels[key] === value) &&
    objectItems(selector["matchExpressions"]).every(holds)
  );
}

export function includesAny(list: unknown, ...values: readonly unknown[]): boolean {
  return Array.isArray(list) && values.some((value) => list.includes(value));
}
