/** Text that the CLI and the web UI share. */
import type { SecretRow, VaultAnswer } from './operations/answers.ts';

export const vaultStates: Readonly<Record<VaultAnswer['state'], string>> = {
  open: 'The vault is open.',
  closed:
    'The vault is closed because its hosts have rebooted. Run `trellis login` on any host to open it.',
  offline: 'All hosts that have the vault are offline.',
  empty: 'The vault is empty.',
};

export const formerHostNote = 'no longer a vault host; it is handing over its values';

export function secretType({ isVolatile, generate, isPerHost }: SecretRow): string {
  const origin = generate === null ? '' : isPerHost ? ', generated per host' : ', generated';
  return `${isVolatile ? 'volatile' : 'persistent'}${origin}`;
}
