/** A metric to render in the Prometheus text format, version 0.0.4. */
export interface Metric {
  /**
   * The metric name, such as 'trellis_members'. Counters end in `_total`, and units are suffixes ('_seconds',
   * '_bytes').
   */
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge';
  readonly samples: readonly MetricSample[];
}

export interface MetricSample {
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number;
}

export const metricsContentType = 'text/plain; version=0.0.4; charset=utf-8';

/**
 * Renders metrics in the Prometheus text format. Metrics and labels with invalid names, which can only result from a
 * bug, are skipped.
 */
export function renderMetrics(metrics: readonly Metric[]): string {
  const lines: string[] = [];
  for (const metric of metrics) {
    if (!/^[a-zA-Z_:][a-zA-Z0-9_:]*$/.test(metric.name)) continue;
    lines.push(
      `# HELP ${metric.name} ${escapeText(metric.help)}`,
      `# TYPE ${metric.name} ${metric.type}`,
    );
    for (const { labels = {}, value } of metric.samples)
      lines.push(`${metric.name}${labelText(labels)} ${valueText(value)}`);
  }
  return `${lines.join('\n')}\n`;
}

function labelText(labels: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(labels)
    .filter(([name]) => /^[a-zA-Z_][a-zA-Z0-9_]*$/.test(name))
    .map(([name, value]) => `${name}="${escapeText(value).replaceAll('"', '\\"')}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function valueText(value: number): string {
  if (Math.abs(value) === Infinity) return value > 0 ? '+Inf' : '-Inf';
  return String(value);
}

function escapeText(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
}
