/** Evaluates Kubernetes label selectors. */

import { fieldsAt, itemsOf } from "../../model/cluster-patch.ts";
import type { Fields } from "./kinds.ts";

/** Returns whether the selector matches the labels. A missing selector matches nothing, and an empty one matches everything. */
export function selects(given: unknown, labels: Fields): boolean {
  if (given === undefined || given === null) return false;
  const selector = given as Fields;
  const holds = ({ key, operator, values }: Fields): boolean => {
    const value = labels[String(key)];
    if (operator === "Exists" || operator === "DoesNotExist")
      return (value !== undefined) === (operator === "Exists");
    return hasAny(values, value) === (operator === "In");
  };
  return (
    Object.entries(fieldsAt(selector, "matchLabels")).every(([key, value]) => labels[key] === value) &&
    itemsOf(selector["matchExpressions"]).every(holds)
  );
}

export function hasAny(list: unknown, ...values: readonly unknown[]): boolean {
  return Array.isArray(list) && values.some((value) => list.includes(value));
}
