/** Shows how each pair of hosts is connected in the private network. */
import { usePolled } from '../data/requests.ts';
import { Badge, MessageText } from './status.tsx';
import { capitalize } from './format.ts';
import { Card, Table } from './page.tsx';

const tones = { direct: 'ok', relayed: 'idle', unreachable: 'bad', unknown: 'unknown' } as const;

export function Connections() {
  const { data } = usePolled('network/show', {}, 3_000);
  if (data === null || data.pairs.length + data.omittedPairs === 0) return null;
  return (
    <Card title="Connections between hosts" class="on-screen">
      {data.hosts
        .filter(({ state }) => state === 'failed')
        .map(({ name, details }) => (
          <p key={name}>
            {name} <Badge tone="bad" label="No tunnel" /> <MessageText text={details} />
          </p>
        ))}
      <Table label="Pairs of hosts" rows={data.pairs} total={data.pairs.length + data.omittedPairs}>
        {({ from, to, path, pathMtu, details }) => ({
          Hosts: `${from} and ${to}`,
          Path: <Badge tone={pathMtu === null ? tones[path] : 'warn'} label={capitalize(path)} />,
          Details: details,
        })}
      </Table>
    </Card>
  );
}
