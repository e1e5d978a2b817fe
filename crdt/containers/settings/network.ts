/** Container settings for IP addresses, private networks and name resolution. */
import { subnetGrants } from '../../privileges/containers.ts';
import { isAddress, isName, like, type Setting } from './setting.ts';
import { keyedBy, references } from '../../privileges/references.ts';

export const networkSettings = {
  addresses: {
    title: 'static IP addresses',
    about: "The container's static IP address in each network.",
    example: '{ shop: 172.30.9.53 }',
    as: 'pairs',
    isKey: isName,
    isText: isAddress,
    words: ['a map of networks to addresses', ', such as { shop: 172.30.9.53 }'],
    level: 4,
    refersTo: keyedBy('network'),
    privilege: 'none',
  },
  subnets: {
    title: 'subnets',
    about:
      "The subnet of each of the service's networks. Services that share a network must use the same subnet.",
    example: "{ shop: '172.30.9.0/24' }",
    as: 'pairs',
    isKey: isName,
    isText: like(/^\d{1,3}(\.\d{1,3}){3}\/([89]|[12]\d|30)$/),
    words: ['a map of networks to subnets', ", such as { shop: '172.30.9.0/24' }"],
    level: 4,
    // The host would route the subnet to the containers, even if it is that of its own network.
    refersTo: (subnet, network) => references('network', network, subnet),
    privilege: subnetGrants,
  },
  internal: {
    title: 'network isolation',
    about:
      'Isolates the service in its `networks`, so that it cannot reach other services or hosts.',
    example: 'true',
    as: 'flag',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  dns: {
    title: 'DNS servers',
    about: 'The DNS servers that the container uses for names outside the cluster.',
    example: '[10.0.0.53]',
    as: 'texts',
    isText: isAddress,
    words: 'a list of IP addresses',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  dnsSearch: {
    title: 'DNS search domains',
    about: 'DNS search domains for resolving short names.',
    example: '[example.org]',
    as: 'texts',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  dnsOptions: {
    title: 'DNS options',
    about: 'DNS resolver options, as in `resolv.conf`.',
    example: "['ndots:2']",
    as: 'texts',
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
  extraHosts: {
    title: 'extra hosts',
    about:
      "Additional entries for the container's /etc/hosts, mapping names to IP addresses. `host-gateway` stands for the host's address.",
    example: "{ old.test: '10.0.0.7' }",
    as: 'pairs',
    isKey: like(/^[A-Za-z0-9._-]{1,253}$/),
    isText: (text) => text === 'host-gateway' || isAddress(text),
    words: ['a map of names to addresses', ", such as { old.test: '10.0.0.7' }"],
    level: 4,
    refersTo: 'none',
    privilege: 'none',
  },
} as const satisfies Record<string, Setting>;
