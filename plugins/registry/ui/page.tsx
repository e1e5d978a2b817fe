/** The Images view: the images that the cluster stores, and how to push one. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import type { ImageRow } from '../../../daemon/sdk/answers.ts';
import { ActionButton, notice, type Action } from '../../../daemon/sdk/ui-actions.ts';
import { usePolled } from '../../../daemon/sdk/ui-data.ts';
import { DataTable, PageHead, Row } from '../../../daemon/sdk/ui-parts.ts';
import { size } from '../../../daemon/ui/parts/format.ts';

export default function Images() {
  const images = usePolled('image/ls', {}, 5_000, notice.value?.hash ?? '');
  const sites = usePolled('site/ls', {}, 30_000).data;
  const site = sites?.find(({ service, port }) => service === apiService && port === null);
  const domain = site?.name ?? 'trellis.example.com';
  return (
    <>
      <PageHead title="Images" of={images} />
      <section class="card">
        <h2>Push an image</h2>
        <p>Log in with your operator name and passphrase.</p>
        <pre class="line" tabIndex={0}>
          {site === undefined && `trellis site add ${domain} --service trellis\n`}
          {`docker login ${domain}\ndocker tag shop:1 ${domain}/shop:1\ndocker push ${domain}/shop:1`}
        </pre>
      </section>
      <section class="card">
        <DataTable label="Images" columns={['Name', 'ID', 'Platform', 'Size', 'Actions']}>
          {images.data?.map((row) => (
            <Image key={row.reference} {...row} />
          ))}
        </DataTable>
        {images.data?.length === 0 && <p class="muted">The cluster stores no images yet.</p>}
      </section>
    </>
  );
}

function Image({ reference, imageId, platform, sizeBytes }: ImageRow) {
  const action: Action = {
    title: `Remove ${reference}`,
    call: 'image/rm',
    params: { images: [reference] },
    word: 'Remove',
    done: `Removed ${reference}`,
  };
  const remove = <ActionButton of={action} aria-label={action.title} />;
  const id = <code>{imageId.slice(7, 19)}</code>;
  return <Row cells={[reference, id, platform, size(sizeBytes), remove]} />;
}
