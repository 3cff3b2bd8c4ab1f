/** Assigns the copies of partitions to servers. An assignment is only advice, because each partition's log decides who leads. */

/** The names of the servers that hold each partition. The first one is the preferred leader. */
export type PartitionHolders = ReadonlyArray<readonly string[]>;

export type AssignmentInput = {
  readonly previous: PartitionHolders;
  readonly servers: readonly string[];
  readonly replicas: number;
  readonly hasCopy: (server: string, partition: number) => boolean;
};

/**
 * Returns an assignment in which the servers' numbers of copies differ by at most one, as do their numbers of preferred leaders.
 * It changes `previous` only to reach that balance, and prefers servers that already have the data.
 */
export function assignCopies({ previous, servers, replicas, hasCopy }: AssignmentInput): PartitionHolders {
  const names = servers.toSorted();
  const size = Math.min(replicas, names.length);
  const holders = previous.map((list) => list.filter((name) => names.includes(name)).slice(0, size));
  const loads = new Map(names.map((name) => [name, holders.filter((list) => list.includes(name)).length]));
  const load = (name: string): number => loads.get(name) ?? 0;
  const cost = (name: string, partition: number): number => Number(!hasCopy(name, partition));
  for (const [partition, list] of holders.entries()) {
    const others = names
      .filter((name) => !list.includes(name))
      .toSorted((a, b) => cost(a, partition) - cost(b, partition) || load(a) - load(b));
    for (const name of others.slice(0, size - list.length)) {
      list.push(name);
      loads.set(name, load(name) + 1);
    }
  }
  for (;;) {
    const [to = ""] = names.toSorted((a, b) => load(a) - load(b));
    const most = Math.max(...loads.values());
    const moves = holders.flatMap((list, partition) =>
      (list.includes(to) ? [] : list)
        .map((from, index) => ({ list, from, index, added: cost(to, partition) - cost(from, partition) }))
        .filter(({ from }) => load(from) === most),
    );
    const [move] = moves.toSorted((a, b) => a.added - b.added || b.index - a.index);
    if (move === undefined || most - load(to) < 2) return balancePreferredLeaders(holders);
    move.list[move.index] = to;
    loads.set(move.from, most - 1).set(to, load(to) + 1);
  }
}

/** Reorders the holders of each partition, so that the preferred leaders are spread as evenly as the copies allow. */
export function balancePreferredLeaders(input: PartitionHolders): PartitionHolders {
  const holders = input.map((list) => [...list]);
  const names = [...new Set(holders.flat())].toSorted();
  // Partition 0 moves last, because it also serves the admin API.
  const ledBy = (name: string): string[][] => holders.filter(([first]) => first === name).toReversed();
  // The server with too few leaders may share no partition with `from`, so this searches for the shortest chain of moves.
  const moveOne = (from: string): boolean => {
    const limit = ledBy(from).length - 2;
    const chains = new Map<string, ReadonlyArray<readonly [string[], string]>>([[from, []]]);
    for (const [name, chain] of chains) {
      const led = ledBy(name);
      if (led.length <= limit) {
        for (const [list, to] of chain) list.unshift(...list.splice(list.indexOf(to), 1));
        return true;
      }
      for (const list of led)
        for (const to of list) if (!chains.has(to)) chains.set(to, [...chain, [list, to]]);
    }
    return false;
  };
  for (;;) if (!names.some(moveOne)) return holders;
}
