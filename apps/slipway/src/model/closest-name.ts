/** Returns the known name that is closest to a mistyped one. Allows one edit for every three characters, and ignores case. */
export function closestKnownName(typed: string, known: Iterable<string>): string | undefined {
  let closest: string | undefined;
  let editsMax = Math.max(1, Math.floor(typed.length / 3));
  for (const name of known) {
    if (Math.abs(name.length - typed.length) > editsMax) continue;
    const edits = countEdits(typed.toLowerCase(), name.toLowerCase());
    if (edits <= editsMax) [closest, editsMax] = [name, edits - 1];
  }
  return closest;
}

/** An edit inserts, deletes or replaces a character, or swaps two adjacent characters. */
function countEdits(a: string, b: string): number {
  const table: number[] = [];
  const at = (i: number, j: number): number =>
    i === 0 || j === 0 ? i + j : (table[(i - 1) * b.length + j - 1] ?? 0);
  for (let i = 1; i <= a.length; i++) {
    for (let j = 1; j <= b.length; j++) {
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const replaced = at(i - 1, j - 1) + (a[i - 1] === b[j - 1] ? 0 : 1);
      table.push(
        Math.min(at(i - 1, j) + 1, at(i, j - 1) + 1, replaced, isSwap ? at(i - 2, j - 2) + 1 : Infinity),
      );
    }
  }
  return at(a.length, b.length);
}
