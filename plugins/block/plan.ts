/** Declares the port of the iSCSI targets, which only members and diskless hosts may reach. */
import { definePlanHooks } from '../../daemon/plan/plan-hooks.ts';
import { iscsiPort } from './schema.ts';

export default definePlanHooks({
  ports: ({ hosts, netboot = [] }, { block = {} }) => {
    const pools = Object.entries(block).filter(([pointer]) => pointer.startsWith('/pools/'));
    if (pools.length === 0) return [];
    return [
      {
        kind: 'iSCSI',
        name: 'pools',
        role: '',
        hosts: hosts.flatMap(({ id }) => (pools.some(([, text]) => text.includes(id)) ? id : [])),
        ports: [iscsiPort],
        allow: netboot.flatMap(({ subnet, isPrivate }) => (isPrivate ? subnet : [])),
      },
    ];
  },
});
