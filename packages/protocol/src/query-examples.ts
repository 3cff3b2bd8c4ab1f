/** Example queries, shown in docs/reference/sql.md and in the console. */

export type QueryExample = { readonly title: string; readonly sql: string };

export const QUERY_EXAMPLES: readonly QueryExample[] = [
  {
    title: "Stalled invocations, oldest first",
    sql: `SELECT id, target, status, modified_at, last_failure FROM sys_invocation
WHERE status IN ('paused', 'backing-off', 'suspended') AND modified_at < ago('1h') ORDER BY modified_at LIMIT 20`,
  },
  {
    title: "Invocations whose input contains a string",
    sql: `SELECT i.id, i.target, i.status, i.created_at FROM sys_journal j JOIN sys_invocation i ON i.id = j.id
WHERE j.entry_type = 'Command: Input' AND j.raw LIKE '%ada@example.com%' ORDER BY i.created_at DESC LIMIT 20`,
  },
  {
    title: "The slowest steps of one handler",
    sql: `SELECT c.name, c.id, round((julianday(n.appended_at) - julianday(c.appended_at)) * 86400, 3) AS seconds
FROM sys_invocation i
JOIN sys_journal c ON c.id = i.id AND c.entry_type = 'Command: Run'
JOIN sys_journal n ON n.id = c.id AND n.entry_type = 'Notification: Run'
  AND json_extract(n.entry_lite_json, '$.Notification.id.CompletionId') = json_extract(c.entry_lite_json, '$.Command.Run.completion_id')
WHERE i.target_service_name = 'checkout' AND i.created_at > ago('1 day') ORDER BY seconds DESC LIMIT 10`,
  },
  {
    title: "Handlers that are being retried, with their errors",
    sql: `SELECT target_service_name, target_handler_name, last_failure, count(*) AS invocations, max(retry_count) AS attempts
FROM sys_invocation WHERE status = 'backing-off' GROUP BY 1, 2, 3 ORDER BY invocations DESC`,
  },
  {
    title: "Failures of the last day, grouped by cause",
    sql: `SELECT failure_group, target_service_name, target_handler_name, max(coalesce(completion_failure, last_failure)) AS failure,
  count(*) AS invocations, min(created_at) AS first
FROM sys_invocation WHERE failure_group IS NOT NULL AND modified_at > ago('1 day') GROUP BY 1, 2, 3 ORDER BY invocations DESC`,
  },
  {
    title: "The longest object queues and their lock holders",
    sql: `SELECT h.service_key, h.invocation_id AS holder, count(q.id) AS waiting, min(q.created_at) AS since
FROM sys_keyed_service_status h JOIN sys_inbox q ON q.service_name = h.service_name AND q.service_key = h.service_key
GROUP BY 1, 2 ORDER BY waiting DESC LIMIT 10`,
  },
  {
    title: "All invocations that one invocation started, directly or indirectly",
    sql: `WITH RECURSIVE begun (id) AS (
  SELECT 'inv_1bcDe' UNION ALL
  SELECT i.id FROM sys_invocation i JOIN begun ON i.invoked_by_id = begun.id)
SELECT i.id, i.target, i.status FROM begun JOIN sys_invocation i ON i.id = begun.id ORDER BY i.created_at`,
  },
  {
    title: "The state of one key",
    sql: `SELECT key, value_utf8 FROM state WHERE service_name = 'cart' AND service_key = 'ada' ORDER BY key`,
  },
];
