/** The Images view: the images that the cluster stores, and how to push one. */
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { size } from '../../../daemon/ui/parts/format.ts';
import type { ListedImage } from '../../../daemon/answers/image.ts';
import { ActionButton } from '../../../daemon/ui/parts/buttons.tsx';
import type { Action } from '../../../daemon/ui/actions/action.ts';
import { usePolled } from '../../../daemon/ui/data/requests.ts';
import { Card, PageHead, Table } from '../../../daemon/ui/parts/page.tsx';

const noImages = 'The cluster stores no images yet.';

export default function Images() {
  const images = usePolled('image/ls', {}, 5_000);
  const sites = usePolled('site/ls', {}, 30_000).data;
  const site = sites?.find(({ service, port }) => service === apiService && port === null);
  const domain = site?.name ?? 'trellis.example.com';
  return (
    <>
      <PageHead title="Images" of={images} />
      <Card title="Push an image">
        <p>Log in with your operator name and passphrase.</p>
        <pre class="line" tabIndex={0}>
          {site === undefined && `trellis site add ${domain} --service trellis\n`}
          {`docker login ${domain}\ndocker tag shop:1 ${domain}/shop:1\ndocker push ${domain}/shop:1`}
        </pre>
      </Card>
      <section class="card">
        <Table label="Images" rows={images.data} by={['reference', 'manifest']} empty={noImages}>
          {imageCells}
        </Table>
      </section>
    </>
  );
}

function imageCells({ reference, imageId, platform, sizeBytes, projects = [] }: ListedImage) {
  const action: Action = {
    title: `Remove ${reference}`,
    call: 'image/rm',
    params: { images: [reference] },
    word: 'Remove',
    done: `Removed ${reference}`,
  };
  const remove = <ActionButton of={action} aria-label={action.title} />;
  const id = <code>{imageId.slice(7, 19)}</code>;
  return {
    Name: reference,
    ID: id,
    Projects: projects.join(', '),
    Platform: platform,
    Size: size(sizeBytes),
    Actions: remove,
  };
}
