import {
  normalizeLimitRule,
  type LimitRuleInfo,
  type LimitRuleRequest,
  type LimitRuleUse,
  type PauseRequest,
  type ResumeResponse,
} from "@holdfast/protocol";

import { AdminResource, unwrapListResponse } from "./admin-resource.ts";

/** Manages limit rules, which control how many invocations may run concurrently and how fast they start. */
export class LimitRuleAdmin extends AdminResource {
  /** Returns all rules, with the number of running and waiting invocations for each. */
  async list(): Promise<readonly LimitRuleUse[]> {
    return unwrapListResponse(await this.transport.json(["limits", "rules"]));
  }

  /**
   * Creates a rule, or replaces the one with the same pattern. Waiting invocations start if the new limit allows it; running ones
   * are never stopped.
   *
   * @example await admin.limitRules.set({ pattern: "*", concurrency: 10 });
   * @example await admin.limitRules.set({ handler: "mail/*", rate: "100/1s", burst: 20, concurrency: 20 });
   */
  set(rule: LimitRuleRequest): Promise<LimitRuleInfo> {
    return this.transport.exchange("PUT", ["limits", "rules"], normalizeLimitRule(rule));
  }

  /**
   * Pauses a service, handler, key or scope, so that no new attempt starts. If a rule with the same pattern exists, it is
   * saved so that `resume` can restore it.
   *
   * @example await admin.limitRules.pause({ handler: "billing/*", because: "gateway is down" });
   */
  pause(request: PauseRequest): Promise<LimitRuleInfo> {
    return this.transport.exchange("POST", ["limits", "rules", "pause"], request);
  }

  /** Ends the pause with this pattern, such as "handler:billing/*", and restores the previous rule. */
  resume(pattern: string): Promise<ResumeResponse> {
    return this.transport.exchange("POST", ["limits", "rules", "resume"], { pattern });
  }

  /** Removes a rule, and returns it. */
  delete(pattern: string, options: { readonly expectedVersion?: number } = {}): Promise<LimitRuleInfo> {
    return this.transport.json(["limits", "rules"], { method: "DELETE", query: { pattern, ...options } });
  }
}
