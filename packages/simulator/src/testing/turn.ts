/** CI runs the long tests in turns. In a turn, the simulator's long tests do their share of the work. */

export const TURNS = 5;

/** 1 to `TURNS`; `undefined` outside of a turn, where they do all of it. */
export const TURN: number | undefined = Number(process.env["HOLDFAST_TURN"]) || undefined;
