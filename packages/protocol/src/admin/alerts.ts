/** `POST /alerts/test`: the responses of the alert receivers to a test alert. */

/** "webhook" is the generic JSON format. */
export const ALERT_FORMATS = [
  "webhook",
  "slack",
  "discord",
  "teams",
  "google-chat",
  "mattermost",
  "pagerduty",
] as const;
export type AlertFormat = (typeof ALERT_FORMATS)[number];

export type AlertTestRequest = {
  /** The name of a single receiver to test. Defaults to all receivers. */
  readonly receiver?: string;
};

export type AlertTestResponse = {
  /** PagerDuty gets two requests: "trigger" and "resolve". */
  readonly request: "message" | "trigger" | "resolve";
  /** HTTP status. Absent if there was no response. */
  readonly status?: number;
  /** The start of the response body, with the receiver's secrets removed. */
  readonly body?: string;
  /** Why the request failed, and what to check. Absent if the receiver accepted it. */
  readonly error?: string;
};

export type AlertTestResult = {
  readonly receiver: string;
  readonly format: AlertFormat;
  /** True if the receiver accepted every request. */
  readonly accepted: boolean;
  readonly responses: readonly AlertTestResponse[];
};

export type AlertTestReport = {
  /** True if every receiver accepted the test alert. */
  readonly accepted: boolean;
  readonly results: readonly AlertTestResult[];
};
