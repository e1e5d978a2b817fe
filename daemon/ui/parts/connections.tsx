/** Shows how each pair of hosts is connected in the private network. */
import { usePolled } from '../data/requests.ts';
import { Badge } from './status.tsx';
import { DataTable, Row } from './data-table.tsx';
import { MessageText } from './messages.tsx';
import { capitalize } from './format.ts';

const tones = { direct: 'ok', relayed: 'idle', unreachable: 'bad', unknown: 'unknown' } as const;

export function Connections() {
  const { data } = usePolled('network/show', {}, 3_000);
  if (data === null || data.pairs.length + data.omittedPairs === 0) return null;
  return (
    <section class="card on-screen" aria-label="Connections between hosts">
      <h2>Connections between hosts</h2>
      {data.hosts
        .filter(({ state }) => state === 'failed')
        .map(({ name, details }) => (
          <p key={name}>
            {name} <Badge tone="bad" label="No tunnel" /> <MessageText text={details} />
          </p>
        ))}
      <DataTable label="Pairs of hosts" columns={['Hosts', 'Path', 'Details']}>
        {data.pairs.map(({ from, to, path, pathMtu, details }) => (
          <Row
            key={`${from} ${to}`}
            cells={[
              `${from} and ${to}`,
              <Badge tone={pathMtu === null ? tones[path] : 'warn'} label={capitalize(path)} />,
              details,
            ]}
          />
        ))}
      </DataTable>
      {data.omittedPairs > 0 && <p class="muted">{data.omittedPairs} more pairs are not shown.</p>}
    </section>
  );
}
