/** The Links view: the clusters that this one promotes from, and those that may promote from it. */
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

const pollIntervalMs = 10_000;

export default function Links() {
  const links = usePolled('link/ls', {}, pollIntervalMs);
  const { cluster, outgoing = [], incoming = [] } = links.data ?? {};
  const rows = [
    ...outgoing.map((one) => [one.name, 'Outgoing', one.cluster, one.addresses.join(', ')]),
    ...incoming.map((one) => [one.name, 'Incoming', one.cluster, `Reads ${one.env}`]),
  ];
  return (
    <>
      <PageHead title="Links" of={links}>
        {cluster !== undefined && (
          <span class="muted">
            Cluster ID <code>{cluster}</code>
          </span>
        )}
      </PageHead>
      {cluster !== undefined && (
        <section class="card">
          <p>
            To promote changes from another cluster, run <code>trellis link add</code>.
          </p>
          <Table label="Links" rows={rows}>
            {([Name, Direction, Cluster, Details]) => ({ Name, Direction, Cluster, Details })}
          </Table>
        </section>
      )}
    </>
  );
}
