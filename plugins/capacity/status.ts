/** Reports the rented machines of each role, from what the managing hosts publish. */
import type { RentingRole, RentingStatus } from './answers.ts';
import { providerRoles } from './automation.ts';
import { factOf } from './fact.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import type { Symptom } from '../../daemon/base/problem.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const unmanaged: RentingStatus = {
  price: '',
  machines: [],
  isStopped: false,
  advice: '',
  problem: {
    text: 'no host is calling the provider, which takes an authorized host with the secret and a quorum',
    todo: 'if this lasts, check `trellis secret vault`, and run `trellis capacity authorize` as an admin',
  },
};

export function rentingRoles(node: NodeApi): readonly RentingRole[] {
  return providerRoles(node).map(({ name: role, provider: { name: provider, size, max } }) => {
    const manager = envMembers(node).find(
      (host) => !isRented(host) && factOf(node, host).roles[role]?.machines,
    );
    const status = (manager && factOf(node, manager).roles[role]) ?? unmanaged;
    return { role, provider, size, max, manager: manager?.name ?? null, ...status };
  });
}

export function rentingProblems(node: NodeApi): readonly Symptom[] {
  return rentingRoles(node).flatMap(({ role, problem, isStopped, machines, price }) => {
    const stuck = machines
      .filter(({ todo }) => todo !== '')
      .map(({ name, reason, todo }) => ({
        subject: `machine ${name}`,
        text: `${name} is still rented${price && ` for ${price}`}: ${reason}`,
        todo,
      }));
    if (problem === null) return stuck;
    const { text, todo } = problem;
    const stopped = isStopped && ({ code: 'renting-stopped' } as const);
    return [{ subject: role, text: `role ${role}: ${text}`, todo, ...stopped }, ...stuck];
  });
}
