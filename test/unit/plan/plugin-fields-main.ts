/**
 * Adds a field with the given name to services and storage, and prints what the core does with it. This needs its own
 * process, because the field tables are built when they are imported.
 */
import { checkedText, flag } from '../../../crdt/kinds/forms.ts';
import type { PluginField } from '../../../crdt/plugin-schema.ts';
import { pluginSchemas } from '../../../plugins/generated/schema.ts';

const field: PluginField<string> = {
  title: 'owner',
  about: 'The responsible team.',
  example: 'shop',
  form: checkedText('a team', (text) => (text === 'nobody' ? 'must be a team' : null)),
  level: 8,
  promotion: 'travels',
  refersTo: 'none',
  privilege: (item: string) => [{ what: 'pages a team', item }],
};
const fields = {
  [process.argv[2]!]: field,
  isPaged: { ...field, inFile: 'paged', form: flag, privilege: 'none' },
};
(pluginSchemas as unknown as object[]).push({ fields: { service: fields, storage: fields } });

const { objectInFile } = await import('../../../crdt/kinds/object.ts');
const { objectsIn } = await import('../../../crdt/compose/export/objects.ts');
const { isShownLeaf } = await import('../../../crdt/kinds/shown-leaves.ts');
const { grantsOf } = await import('../../../crdt/privileges/objects.ts');
const { containerSpec } = await import('../../../daemon/plan/render/render.ts');
const { revisionOf } = await import('../../../daemon/plan/rollout/revisions.ts');
const { promotionOf } = await import('../../../plugins/promotion/model/paths.ts');
const { hostOf, inputsOf, sha256 } = await import('../../property/plan/plan-arbitraries.ts');
const { exportedAgain, read } = await import('../compose/project.ts');

const project = (extension: string) =>
  read(
    `name: shop\nx-trellis: ${extension}\nservices:\n  web: { image: a, x-trellis: ${extension} }`,
  );

function outcomeOf(extension: string): object {
  const file = project(extension);
  const { services, storage } = objectsIn(
    JSON.stringify({ apiVersion: 'trellis/v1', services: file.services, storage: file.storage }),
  );
  const [service, self] = [services[0]!, hostOf(0)];
  const context = { clusterId: 'c1'.repeat(16) as never, sha256, slot: '0', self };
  return {
    hash: containerSpec(service, inputsOf(services, [self], { storage }), context),
    revision: revisionOf(service, null, sha256),
    needs: [service.needs, storage[0]!.needs],
    exported: [objectInFile('service', service), objectInFile('storage', storage[0]!)],
    compose: exportedAgain(file, {}),
    grants: grantsOf('service', service),
  };
}

process.stdout.write(
  JSON.stringify({
    unset: outcomeOf('{}'),
    set: outcomeOf('{ owner: a$$b, paged: true }'),
    errors: project('{ owner: nobody }').errors,
    promotion: promotionOf('services/shop-web/owner'),
    isInHistory: isShownLeaf('/owner'),
  }),
);
