/** Container settings for IP addresses, private networks and name resolution. */
import { subnetGrants } from '../../privileges/containers.ts';
import { isAddress, isName, like } from './setting.ts';
import type { Setting } from './setting.ts';

export const networkSettings = {
  addresses: {
    title: 'fixed addresses',
    about: 'Fixed addresses of the container, by network.',
    example: '{ shop: 172.30.9.53 }',
    as: 'pairs',
    isKey: isName,
    isText: isAddress,
    words: 'a map of networks to addresses, such as { shop: 172.30.9.53 }',
    level: 4,
    privilege: 'none',
  },
  subnets: {
    title: 'ranges of its networks',
    about:
      'Address ranges of its networks. Services that share a network must have the same range.',
    example: "{ shop: '172.30.9.0/24' }",
    as: 'pairs',
    isKey: isName,
    isText: like(/^\d{1,3}(\.\d{1,3}){3}\/([89]|[12]\d|30)$/),
    words: "a map of networks to ranges, such as { shop: '172.30.9.0/24' }",
    level: 4,
    privilege: subnetGrants,
  },
  internal: {
    title: 'whether it reaches others',
    about: 'Confines the service to its `networks`: it reaches no other service and no other host.',
    example: 'true',
    as: 'flag',
    level: 4,
    privilege: 'none',
  },
  dns: {
    title: 'name servers',
    about: 'Name servers of the container, for all names but those of the cluster.',
    example: '[10.0.0.53]',
    as: 'texts',
    isText: isAddress,
    words: 'a list of addresses',
    level: 4,
    privilege: 'none',
  },
  dnsSearch: {
    title: 'domains to search',
    about: 'Domains in which short names are looked up.',
    example: '[example.org]',
    as: 'texts',
    level: 4,
    privilege: 'none',
  },
  dnsOptions: {
    title: 'options of its name lookups',
    about: 'Options of the resolver, as in `resolv.conf`.',
    example: "['ndots:2']",
    as: 'texts',
    level: 4,
    privilege: 'none',
  },
  extraHosts: {
    title: 'names of other hosts',
    about:
      'Further names in the hosts file of the container, each with an address; `host-gateway` is its host.',
    example: "{ old.test: '10.0.0.7' }",
    as: 'pairs',
    isKey: like(/^[A-Za-z0-9._-]{1,253}$/),
    isText: (text) => text === 'host-gateway' || isAddress(text),
    words: "a map of names to addresses, such as { old.test: '10.0.0.7' }",
    level: 4,
    privilege: 'none',
  },
} as const satisfies Record<string, Setting>;
