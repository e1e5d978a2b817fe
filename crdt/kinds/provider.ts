/** Defines a role's `provider` field, with which it rents hosts. */
import { reportInvalid } from '../file/field-reader.ts';
import { secretNameError } from '../files/secrets.ts';
import type { Provider } from '../objects.ts';
import { checkedText, isText, nameOf, oneLeaf, whole } from './forms.ts';
import { group } from './group.ts';
import { cooldownPart } from './scale.ts';
import { jsonOrNull } from '../json.ts';
import { toPlain } from '../compose/nodes.ts';
import { named } from '../privileges/references.ts';

export const machinesMax = 100;

const identifier = checkedText("a name from the provider's catalog", (text) =>
  /^\w[\w.-]{0,62}$/.test(text) ? null : 'must be 1 to 63 letters, digits and . _ -',
);

function isOptions(text: unknown): boolean {
  return isText(text) && text.length <= 8_192 && text.startsWith('{') && jsonOrNull(text) !== null;
}

export const providerForm = group<Provider, Provider>({
  name: {
    about: '`hetzner`, `digitalocean`, or a program in /etc/trellis/providers.',
    example: 'hetzner',
    form: nameOf('provider'),
    isRequired: true,
    refersTo: 'none',
    // This covers the other fields too.
    privilege: (name: string, { size, region, max, secret, options }: Provider) => [
      {
        what: 'rents machines',
        item: `up to ${max} ${size} at ${name}`,
        detail: JSON.stringify([region, secret, options]),
      },
    ],
  },
  size: {
    about: 'The type of machine.',
    example: 'cx23',
    form: identifier,
    isRequired: true,
    refersTo: 'none',
    privilege: 'none',
  },
  region: {
    about: 'Where machines are created.',
    example: 'fsn1',
    form: identifier,
    refersTo: 'none',
    privilege: 'none',
  },
  max: {
    about: 'The maximum number of machines. Set it to 0 to release them all.',
    example: '4',
    form: whole({ min: 0, max: machinesMax }),
    isRequired: true,
    refersTo: 'none',
    privilege: 'none',
  },
  secret: {
    about: 'The secret with the API token.',
    example: 'hetzner-token',
    form: checkedText('name of a secret', secretNameError),
    refersTo: named('secret'),
    privilege: 'none',
  },
  options: {
    about: "Additional fields for the provider's request to create a machine.",
    example: '{ ssh_keys: [laptop] }',
    form: oneLeaf<string>({
      type: 'a map',
      schema: { type: 'object' },
      read: (node, path, errors) => {
        const text = JSON.stringify(toPlain(node, ({ value }) => value));
        return isOptions(text)
          ? text
          : reportInvalid(node, path, errors, 'must be a map of at most 8 KiB');
      },
      isGood: isOptions,
      print: (text): unknown => JSON.parse(text),
    }),
    isFreeText: true,
    refersTo: 'none',
    privilege: 'none',
  },
  cooldownMs: cooldownPart('How long a machine must be unneeded before it is released.'),
});
