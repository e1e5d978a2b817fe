/** Selects a role's provider, and keeps its token out of error messages. */
import { RejectedRequest, type ProviderClient, type ProviderSettings } from './provider.ts';
import type { Provider } from '../../../crdt/objects.ts';
import { hetzner } from './hetzner.ts';
import { digitalocean } from './digitalocean.ts';
import { program } from './program.ts';
import type { Timers } from '../../timers.ts';

const clouds = new Map([
  ['hetzner', hetzner],
  ['digitalocean', digitalocean],
]);

export function clientFor(
  { name, region, options = '{}' }: Provider,
  secret: string,
  timers: Timers,
  dir = '/etc/trellis/providers',
): ProviderClient {
  const token = secret.trim();
  const settings = { token, region, options: JSON.parse(options) as ProviderSettings['options'] };
  const client = clouds.get(name)?.(settings, timers) ?? program(settings, `${dir}/${name}`);
  const mask = (error: Error): never => {
    const text = token === '' ? error.message : error.message.replaceAll(token, '***');
    const Kind = error instanceof RejectedRequest ? RejectedRequest : Error;
    // An error may also quote the user data, which contains an invitation code.
    const masked = text.replaceAll(/(\w{4}-){7}\w{4}/g, '***').replaceAll(/\s+/g, ' ');
    throw new Kind(`provider ${name}: ${masked.slice(0, 400)}`);
  };
  return {
    size: (size) => client.size(size).catch(mask),
    list: (label) => client.list(label).catch(mask),
    create: (machine) => client.create(machine).catch(mask),
    delete: (id) => client.delete(id).catch(mask),
  };
}
