import type { DesiredFile } from '../../crdt/file/desired-file.ts';

/** Removes what a fork does not get, and what would need production's ports, domains or grants. */
export function forkable(file: DesiredFile): DesiredFile {
  const services = file.services.map((service) => {
    const {
      hostPaths: _paths,
      pathScopes: _scopes,
      networkVolumes: _shares,
      publish: _reach,
      ...rest
    } = service;
    const { addresses: _addresses, subnets: _subnets, ports, ...kept } = rest;
    return { ...kept, ...(ports && { ports: ports.map(({ host: _host, ...port }) => port) }) };
  });
  // The copy of a project must not be backed up under its name.
  const storage = file.storage?.map(({ backup: _backup, ...kept }) => kept);
  return { ...file, services, sites: [], ...(storage && { storage }) };
}
