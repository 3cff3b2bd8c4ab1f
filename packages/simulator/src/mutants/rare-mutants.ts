/**
 * The seeded bugs that take dozens or hundreds of seeds to detect. The long test omits such a bug until it has a saved plan,
 * because the search takes minutes and can fail by chance. After saving a plan, remove the name from this list.
 */
export const RARE_MUTANTS: readonly string[] = [];
