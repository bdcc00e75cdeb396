/** docs/reference/metrics.md: the node's registry of metrics, and the alerting rules that read them. */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { z } from 'zod';
import { NodeMetrics } from '../../node/observe/metrics.ts';
import { page, table } from './markdown.ts';

const ALERTS = new URL('../../compose/observability/alerts.yml', import.meta.url);
const Metric = z.object({
  name: z.string(),
  type: z.string(),
  labelNames: z.array(z.string()),
  help: z.string(),
});
const Alert = z.object({
  alert: z.string(),
  expr: z.string(),
  for: z.string().default(''),
  labels: z.object({ severity: z.string() }),
  annotations: z.object({ description: z.string() }),
});
const Rule = z.union([Alert, z.object({ record: z.string() })]);
const Rules = z.object({ groups: z.array(z.object({ rules: z.array(Rule) })) });

export function metricsPage(): string {
  const metrics = z
    .array(Metric)
    .parse(new NodeMetrics({ status: () => null }, { withProcess: false }).definitions())
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, labelNames, help }) => [`\`${name}\``, type, labelNames.join(', '), help]);
  const alerts = Rules.parse(parse(readFileSync(ALERTS, 'utf8')))
    .groups.flatMap(({ rules }) => rules.filter((rule) => 'alert' in rule))
    .map((rule) => [
      `\`${rule.alert}\``,
      rule.labels.severity,
      `\`${rule.expr}\``,
      rule.for,
      rule.annotations.description,
    ]);
  return page('Metrics and alerts', [
    '`GET /metrics` serves these, and the usual `process_` and `nodejs_` metrics.',
    table(['metric', 'type', 'labels', 'meaning'], metrics),
    '## Alerts',
    '[Monitor a cluster](../how-to/monitor.md#alerts) shows how to load these rules.',
    table(['alert', 'severity', 'fires when', 'for', 'meaning'], alerts),
  ]);
}
