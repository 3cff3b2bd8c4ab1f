// Long tests that share an expensive fixture. The selected files of one list run one after another in one process, so a module can
// start the fixture once. Each file must also pass alone, and in any order.

export const SHARED_PROCESSES: readonly (readonly string[])[] = [];
