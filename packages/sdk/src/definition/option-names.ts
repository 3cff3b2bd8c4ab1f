import { FLOW_CONTROL_OPTION_KEYS, type OptionNames } from "@holdfast/protocol";

import type {
  RaceOptions,
  RetryOptions,
  RunOptions,
  SendOptions,
  UndoableCallOptions,
  UndoOptions,
} from "../context.ts";
import type { EmitOptions, ListRead, StreamOptions, WaitForOptions } from "../stream-types.ts";
import type { BatchOptions } from "./event.ts";
import type { AttemptRetryOptions, ExecutionOptions } from "./execution-options.ts";
import type { HandlerSpec } from "./handler.ts";

const RETRY: OptionNames<RetryOptions> = { attempts: true, initial: true, factor: true, max: true };
const ATTEMPT_RETRY: OptionNames<AttemptRetryOptions> = { ...RETRY, whenExhausted: true };
const UNDO: OptionNames<UndoOptions<unknown>> = { run: true, retry: RETRY, timeout: true, stopTimeout: true };
const BATCH: OptionNames<BatchOptions> = { size: true, within: true };

export const SERVICE_OPTION_KEYS: OptionNames<ExecutionOptions> = {
  retry: ATTEMPT_RETRY,
  inactivityTimeout: true,
  abortTimeout: true,
  journalRetention: true,
  idempotencyRetention: true,
  workflowRetention: true,
  lazyState: true,
  ingressPrivate: true,
  versioning: true,
  timeout: true,
  onFailure: true,
  cancellation: true,
  undoIfUnknown: true,
  warnings: true,
  renamedFrom: true,
  documentation: true,
  metadata: true,
};

export const HANDLER_OPTION_KEYS: OptionNames<
  HandlerSpec<unknown, unknown, unknown, unknown> & { batch: unknown }
> = {
  ...SERVICE_OPTION_KEYS,
  input: true,
  output: true,
  tags: true,
  schedule: true,
  on: true,
  cancelOn: true,
  batch: BATCH,
  verify: true,
  idempotencyHeader: true,
  responseType: true,
};

export const STEP_OPTION_KEYS: OptionNames<RunOptions<unknown>> = {
  retry: RETRY,
  timeout: true,
  stopTimeout: true,
  undo: UNDO,
  undoIfUnknown: true,
  repeatable: true,
  atMostOnce: true,
  output: true,
};

export const CALL_OPTION_KEYS: OptionNames<UndoableCallOptions<unknown>> = {
  ...FLOW_CONTROL_OPTION_KEYS,
  undo: true,
  idempotencyKey: true,
  headers: true,
};

export const SEND_OPTION_KEYS: OptionNames<SendOptions> = {
  ...FLOW_CONTROL_OPTION_KEYS,
  delay: true,
  id: true,
  headers: true,
};

export const EMIT_OPTION_KEYS: OptionNames<EmitOptions> = {
  id: true,
  idempotencyKey: true,
  key: true,
  scope: true,
};

export const WAIT_FOR_OPTION_KEYS: OptionNames<WaitForOptions & { timeout: unknown }> = {
  lookBack: true,
  scope: true,
  timeout: true,
};

export const STREAM_OPTION_KEYS: OptionNames<StreamOptions> = {
  scope: true,
  retention: true,
  bytesMax: true,
  keepFailed: true,
};

export const LIST_READ_OPTION_KEYS: OptionNames<ListRead> = { from: true, limit: true, last: true };

export const RACE_OPTION_KEYS: OptionNames<RaceOptions> = { cancelLosers: true };
