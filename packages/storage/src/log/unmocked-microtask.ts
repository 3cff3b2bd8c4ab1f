/** The runtime's real `queueMicrotask`, captured so that it still works when a test fakes the global, as Jest does. */
export const { queueMicrotask } = globalThis;
