/** A change of a `cancelOn` option, a required input field or declared state that can affect invocations or stored values. */
export type DeclarationChange = {
  readonly kind: "cancelOn" | "input" | "state";
  /** The name of the event or the state, or the path of the field. */
  readonly name: string;
  readonly service: string;
  /** Absent for state. */
  readonly handler?: string;
  readonly change: "added" | "removed" | "changed";
  readonly warning: string;
};
