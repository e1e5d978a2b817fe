/** The Grafana dashboard. Every scraped host reports all hosts, so each query removes duplicates with `max`. */
import type { Run } from '../../../daemon/commands/spec.ts';

const datasource = { type: 'prometheus', uid: '${datasource}' };

const by = (labels: string, metric: string): string =>
  `max by (${labels}) (trellis_${metric}{cluster="$cluster",env="$env"})`;
const ofHost = (metric: string): string => by('host', `host_${metric}`);
const share = (metric: string): string => `${ofHost(metric)} / ${ofHost(`capacity_${metric}`)}`;
const ofService = (metric: string): string =>
  `sum by (service) (${by('host, service', `service_${metric}`)})`;

const traffic = (label: string, query: (metric: string) => string): Record<string, string> => ({
  [`{{${label}}} in`]: query('network_receive_bytes_per_second'),
  [`{{${label}}} out`]: query('network_transmit_bytes_per_second'),
});

const upAndDown = {
  color: { mode: 'fixed' },
  mappings: [
    {
      type: 'value',
      options: { 0: { text: 'Down', color: 'red' }, 1: { text: 'Up', color: 'green' } },
    },
  ],
};

/** The title, the unit, and the queries by their legend. */
const panels: readonly (readonly [string, string, Readonly<Record<string, string>>])[] = [
  ['Host availability', 'up', { '{{host}}': ofHost('up') }],
  ['Service availability', 'up', { '{{service}}': by('service', 'service_up') }],
  ['Open findings', 'short', { '{{severity}}': by('severity', 'findings') }],
  ['Host CPU', 'percentunit', { '{{host}}': share('cpu_cores') }],
  ['Host memory', 'percentunit', { '{{host}}': share('memory_bytes') }],
  ['Host disk space', 'percentunit', { '{{host}}': share('disk_bytes') }],
  ['Host network', 'Bps', traffic('host', ofHost)],
  [
    'Host disk I/O',
    'Bps',
    {
      '{{host}} read': ofHost('disk_read_bytes_per_second'),
      '{{host}} write': ofHost('disk_write_bytes_per_second'),
    },
  ],
  ['Healthy instances', 'short', { '{{service}}': by('service', 'service_instances_healthy') }],
  ['Service CPU cores', 'short', { '{{service}}': ofService('cpu_cores') }],
  ['Service memory', 'bytes', { '{{service}}': ofService('memory_bytes') }],
  ['Service network', 'Bps', traffic('service', ofService)],
];

const dashboard = {
  uid: 'trellis',
  title: 'Trellis',
  schemaVersion: 39,
  refresh: '1m',
  time: { from: 'now-6h', to: 'now' },
  templating: {
    list: [
      { name: 'datasource', type: 'datasource', query: 'prometheus' },
      ...['cluster', 'env'].map((name) => ({
        name,
        type: 'query',
        datasource,
        query: `label_values(trellis_host_up, ${name})`,
        refresh: 1,
      })),
    ],
  },
  panels: panels.map(([title, unit, queries], index) => ({
    id: index + 1,
    title,
    type: unit === 'up' ? 'state-timeline' : 'timeseries',
    datasource,
    gridPos: { x: (index % 3) * 8, y: Math.floor(index / 3) * 8, w: 8, h: 8 },
    fieldConfig: { defaults: unit === 'up' ? upAndDown : { unit, min: 0 }, overrides: [] },
    targets: Object.entries(queries).map(([legendFormat, expr], at) => ({
      refId: 'AB'[at],
      expr,
      legendFormat,
    })),
  })),
};

export function run({ terminal, options }: Run): Promise<number> {
  terminal.out(`${JSON.stringify(dashboard, null, options.isJson ? 0 : 2)}\n`);
  return Promise.resolve(0);
}
