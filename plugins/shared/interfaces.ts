/** Lists the host's addresses. Unlike `os.networkInterfaces`, it includes interfaces that are down. */
import { readNetwork } from '../../crdt/addresses/networks.ts';
import { mustRunTool } from '../../daemon/system/tools.ts';

export interface InterfaceAddress {
  readonly link: string;
  readonly address: string;
  readonly network: string;
}

export async function interfaceAddresses(): Promise<readonly InterfaceAddress[]> {
  const text = await mustRunTool('ip', ['-o', 'address', 'show', 'scope', 'global']);
  return [...text.matchAll(/^\d+: ([\w.-]+) +inet6? ([\da-f.:]+)(\/\d+)?/gm)].map(
    ([, link = '', address = '', length = '']) => ({
      link,
      address,
      network: readNetwork(address + length) ?? address,
    }),
  );
}
