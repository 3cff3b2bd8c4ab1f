/** Returns a number x with 0 ≤ x < 1. Created by `seededRandom`, so the same seed produces the same sequence. */
export type Random = () => number;

/** Returns a random integer from `min` to `max`, inclusive. */
export function between(random: Random, min: number, max: number): number {
  return min + Math.floor(random() * (max - min + 1));
}

export function oneOf<Item>(random: Random, items: readonly [Item, ...Item[]]): Item {
  return items[Math.floor(random() * items.length)] ?? items[0];
}
