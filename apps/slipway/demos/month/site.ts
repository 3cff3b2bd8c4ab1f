import { type Application, APPLICATIONS, type Name } from "./applications.ts";
import type { Span } from "./diary.ts";

/** A version, under the name that Slipway has given its deployment. */
export interface Release {
  readonly version: number;
  readonly deployment: string;
}

/** A request, from its beginning to the head of its answer. */
export interface Call extends Span {
  /** "GET /about". */
  readonly what: string;
  /** The part of that time that the visitor has asked for, by a slow request or by sending slowly, ms. */
  readonly askedMs: number;
  /** Why it has failed. */
  readonly failure?: string;
  /** As the application says the one, and the edge the other. */
  readonly answeredBy?: Release;
}

/**
 * The time in which a release may answer: from the beginning of the command that made it live until a command has said that another
 * one is.
 */
interface Term extends Release {
  readonly from: number;
  to: number;
}

/** An environment of an application: what Slipway has said about it, and what its visitors have got. */
export class Site {
  readonly name: Name;
  readonly application: Application;
  /** "main" for production. */
  readonly branch: string;
  /** As Slipway has named it. */
  url = "";
  /** Where roll backs lead, the last one first. It ends with what is live. */
  readonly way: Release[] = [];
  /** All that was deployed here, also in vain. */
  readonly versions = new Set<number>();
  readonly calls: Call[] = [];
  /** Digests of the rows, uploads or orders that it has acknowledged. */
  readonly items: string[] = [];
  /** Something is done to it today that may close its streams. */
  isDisturbed = false;
  readonly #terms: Term[] = [];

  constructor(name: Name, branch = "main") {
    this.name = name;
    this.application = APPLICATIONS[name];
    this.branch = branch;
  }

  get title(): string {
    return this.branch === "main" ? this.name : `${this.name} (${this.branch})`;
  }

  get keepsFiles(): boolean {
    return this.application.itemBytes !== undefined;
  }

  get live(): Release | undefined {
    return this.way.at(-1);
  }

  /** A command that began at `from` has said at `now` that this release is live. */
  saidLive(release: Release, from: number, now = Date.now()): void {
    const last = this.#terms.at(-1);
    if (last !== undefined) last.to = now;
    this.#terms.push({ ...release, from, to: Infinity });
    this.way.push(release);
  }

  failures(): readonly string[] {
    return this.calls.flatMap((call) =>
      call.failure === undefined ? [] : [this.#describe(call, call.failure)],
    );
  }

  /** Answers that contradict what was said. Only while no command is under way: that has not said anything yet. */
  contradictions(): readonly string[] {
    return this.calls.flatMap((call) => {
      if (call.answeredBy === undefined) return [];
      const { version, deployment } = call.answeredBy;
      const isInTerm = this.#terms.some(
        (term) =>
          term.version === version &&
          term.deployment === deployment &&
          term.from <= call.to &&
          call.from <= term.to,
      );
      return isInTerm ? [] : [this.#describe(call, `it was answered by version ${version}, ${deployment}`)];
    });
  }

  #describe({ what, from }: Call, text: string): string {
    return `${this.title}, ${what} at ${new Date(from).toISOString()}: ${text}`;
  }
}
