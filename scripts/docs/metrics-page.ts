/**
 * Generates docs/reference/metrics.md, which lists the node's Prometheus metrics and the alerts that are based on them.
 * The content comes from the node's registry of metrics and from the file of alerting rules.
 */
import { readFileSync } from 'node:fs';
import { parse as parseYaml } from 'yaml';
import { z } from 'zod';
import { NodeMetrics } from '../../node/observe/metrics.ts';
import { formatPage, formatTable } from './markdown.ts';

const ALERTS_FILE = new URL('../../compose/observability/alerts.yml', import.meta.url);

const MetricDefinition = z.object({
  name: z.string(),
  type: z.string(),
  labelNames: z.array(z.string()),
  help: z.string(),
});
const AlertRule = z.object({
  alert: z.string(),
  expr: z.string(),
  for: z.string().default(''),
  labels: z.object({ severity: z.string() }),
  annotations: z.object({ description: z.string() }),
});
/** A Prometheus rule is either an alert or a recording rule, which the page does not show. */
const Rule = z.union([AlertRule, z.object({ record: z.string() })]);
const RulesFile = z.object({ groups: z.array(z.object({ rules: z.array(Rule) })) });

export function formatMetricsPage(): string {
  const metricRows = createMetricRows();
  const alertRows = createAlertRows();

  return formatPage('Metrics and alerts', [
    '`GET /metrics` serves these, and the usual `process_` and `nodejs_` metrics.',
    formatTable(['metric', 'type', 'labels', 'meaning'], metricRows),
    '## Alerts',
    '[Monitor a cluster](../how-to/monitor.md#alerts) shows how to load these rules.',
    formatTable(['alert', 'severity', 'fires when', 'for', 'meaning'], alertRows),
  ]);
}

function createMetricRows(): readonly string[][] {
  // Only the definitions are needed, so the registry gets no running node whose status it could report.
  const nodeMetrics = new NodeMetrics({ getStatus: () => null }, { includeProcessMetrics: false });
  const definitions = z.array(MetricDefinition).parse(nodeMetrics.listDefinitions());

  const sortedDefinitions = definitions.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return sortedDefinitions.map(({ name, type, labelNames, help }) => [
    `\`${name}\``,
    type,
    labelNames.join(', '),
    help,
  ]);
}

function createAlertRows(): readonly string[][] {
  const rulesYaml = readFileSync(ALERTS_FILE, 'utf8');
  const { groups } = RulesFile.parse(parseYaml(rulesYaml));
  const alertRules = groups.flatMap(({ rules }) => rules).filter((rule) => 'alert' in rule);

  return alertRules.map((rule) => [
    `\`${rule.alert}\``,
    rule.labels.severity,
    `\`${rule.expr}\``,
    rule.for,
    rule.annotations.description,
  ]);
}
